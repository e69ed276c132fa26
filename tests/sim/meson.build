sim_test = executable('sim_test',
  ['main.cpp', 'sim_cluster.cpp', 'sim_network.cpp', 'sim_node.cpp', 'message_log.cpp',
   'checkpoint_sim_test.cpp', 'faults_sim_test.cpp', 'healing_sim_test.cpp', 'isolation_sim_test.cpp', 'joining_sim_test.cpp',
   'leaving_sim_test.cpp', 'overload_sim_test.cpp', 'replication_sim_test.cpp', 'resources_sim_test.cpp', 'restarts_sim_test.cpp',
   'rounds_sim_test.cpp', 'shards_sim_test.cpp', 'split_sim_test.cpp', 'termination_sim_test.cpp', 'traces_sim_test.cpp',
   'transfer_sim_test.cpp'],
  cpp_args: '-DHOGWILD_TRACE_DIRECTORY="@0@"'.format(meson.current_source_dir() / 'traces'),
  dependencies: [node_core_dep, boost_test], include_directories: root_include, override_options: ['unity_size=10'])
