membership_lib = static_library('hogwild_membership',
  ['endpoint.cpp', 'member.cpp', 'member_table.cpp', 'prober.cpp', 'rumor_queue.cpp', 'suspicion.cpp', 'swim.cpp', 'swim_packets.cpp',
   'swim_probing.cpp', 'swim_streams.cpp', 'view.cpp', 'view_admission.cpp', 'view_reconcile.cpp', 'view_suspicion.cpp', 'wire.cpp'],
  include_directories: root_include)
membership_dep = declare_dependency(link_with: membership_lib, include_directories: root_include)
