sgd_replica_lib = static_library('hogwild_sgd_replica',
  ['../run/steps/bootstrap.cpp', '../sampling/block_sampler.cpp', '../sampling/block_counts.cpp', 'delta.cpp', '../run/steps/termination.cpp', '../run/state/evaluator.cpp', '../learn/metrics/history.cpp', '../run/state/run_context.cpp', '../run/steps/stop_rules.cpp',
   'seq_window.cpp', '../job/data_summary.cpp', '../run/state/peers.cpp', '../run/messages/snapshot.cpp', '../run/steps/anti_entropy.cpp', 'nack_timer.cpp', 'replica.cpp', 'delta_log.cpp',
   '../run/messages/round_messages.cpp', '../run/steps/round_driver.cpp', '../run/state/rounds.cpp', '../run/steps/row_feeder.cpp', '../run/run.cpp', '../job/run_spec.cpp', '../run/run_join.cpp', '../run/run_transfer.cpp', '../job/hyperparameters.cpp', '../job/settings.cpp',
   '../run/steps/send_window.cpp', '../sampling/segment_sampler.cpp', '../run/messages/heartbeat.cpp', '../run/state/timeouts.cpp', '../run/state/transfer.cpp', '../run/state/settings_merge.cpp'],
  include_directories: root_include, dependencies: sgd_learn_dep)
sgd_replica_dep = declare_dependency(link_with: sgd_replica_lib, include_directories: root_include,
  dependencies: sgd_learn_dep)
