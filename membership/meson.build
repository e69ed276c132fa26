# SWIM, as a library that needs only the standard library.
membership_sources = files(
  'prober.cpp',
  'swim.cpp',
  'swim_probing.cpp',
  'swim_reconnect.cpp',
  'swim_tcp.cpp',
  'swim_udp.cpp',
  'types/endpoint.cpp',
  'types/member.cpp',
  'types/wire.cpp',
  'view/broadcast_queue.cpp',
  'view/member_table.cpp',
  'view/suspicion.cpp',
  'view/view.cpp',
  'view/view_join.cpp',
  'view/view_push_pull.cpp',
  'view/view_suspicion.cpp',
)

membership_lib = static_library('hogwild_membership', membership_sources, dependencies: root_dep)
membership_dep = declare_dependency(link_with: membership_lib, dependencies: root_dep)
