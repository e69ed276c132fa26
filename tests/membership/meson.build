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

# Unlike the tests, the simulator is optimized, because every simulated event passes through it.
membership_simulator_lib = static_library('membership_simulator', 'sim_cluster.cpp', dependencies: membership_dep,
  cpp_args: simulation_args)
membership_simulator_dep = declare_dependency(link_with: membership_simulator_lib, dependencies: membership_dep)
