membership_test = executable('membership_test',
  ['main.cpp', 'chaos_sim_test.cpp', 'member_test.cpp', 'components_test.cpp', 'prober_test.cpp', 'swim_gossip_test.cpp', 'swim_joining_test.cpp',
   'swim_probing_test.cpp', 'swim_sim_test.cpp', 'view_test.cpp', 'wire_test.cpp'],
  dependencies: [membership_dep, boost_test], cpp_args: unoptimized,
  link_with: static_library('membership_sim', 'sim_cluster.cpp', dependencies: membership_dep))

# Sends mutated and forged messages. HOGWILD_FUZZ_CASES sets the number of each kind, or HOGWILD_FUZZ_SECONDS the duration.
membership_fuzz_test = executable('membership_fuzz_test', ['main.cpp', 'wire_fuzz_test.cpp'],
  dependencies: [membership_dep, boost_test], cpp_args: unoptimized, include_directories: root_include)
