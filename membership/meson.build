membership_lib = static_library('hogwild_membership',
  ['types/endpoint.cpp', 'types/member.cpp', 'view/member_table.cpp', 'prober.cpp', 'view/broadcast_queue.cpp', 'view/suspicion.cpp', 'swim.cpp', 'swim_udp.cpp',
   'swim_probing.cpp', 'swim_reconnect.cpp', 'swim_tcp.cpp', 'view/view.cpp', 'view/view_join.cpp', 'view/view_push_pull.cpp', 'view/view_suspicion.cpp', 'types/wire.cpp'],
  include_directories: root_include)
membership_dep = declare_dependency(link_with: membership_lib, include_directories: root_include)
