sgd_replica_lib = static_library('hogwild_sgd_replica',
  ['admission.cpp', 'block_plan.cpp', 'block_tally.cpp', 'delta.cpp', 'ending.cpp', 'evaluator.cpp', '../learn/metrics/history.cpp', 'joined_run.cpp', 'monitor.cpp',
   'origin_window.cpp', 'part.cpp', 'peers.cpp', 'records.cpp', 'recovery.cpp', 'repair_schedule.cpp', 'replica.cpp', 'retained.cpp',
   'round_messages.cpp', 'round_work.cpp', 'rounds.cpp', 'row_supply.cpp', 'run.cpp', 'run_info.cpp', 'run_joining.cpp', 'run_requests.cpp', 'run_rule.cpp', 'run_settings.cpp',
   'send_window.cpp', 'split_plan.cpp', 'status.cpp', 'timeouts.cpp', 'transfer.cpp', 'user_settings.cpp'],
  include_directories: root_include, dependencies: sgd_learn_dep)
sgd_replica_dep = declare_dependency(link_with: sgd_replica_lib, include_directories: root_include,
  dependencies: sgd_learn_dep)
