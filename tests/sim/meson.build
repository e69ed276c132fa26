sim_test = executable('sim_test',
  ['main.cpp', 'checkpoint_sim_test.cpp', 'termination_sim_test.cpp', 'faults_sim_test.cpp', 'healing_sim_test.cpp', 'joining_sim_test.cpp', 'overload_sim_test.cpp',
   'replication_sim_test.cpp', 'resources_sim_test.cpp', 'restarts_sim_test.cpp', 'rounds_sim_test.cpp', 'sim_cluster.cpp', 'sim_node.cpp', 'split_sim_test.cpp',
   'transfer_sim_test.cpp'],
  dependencies: [node_core_dep, boost_test], include_directories: root_include)
