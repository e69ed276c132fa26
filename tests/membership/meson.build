membership_tests = files(
  'chaos_sim_test.cpp',
  'components_test.cpp',
  'member_test.cpp',
  'prober_test.cpp',
  'suspicion_test.cpp',
  'swim_gossip_test.cpp',
  'swim_joining_test.cpp',
  'swim_probing_test.cpp',
  'swim_sim_test.cpp',
  'view_test.cpp',
  'wire_test.cpp',
)

membership_simulator = files('sim_cluster.cpp')
