# daemon/meson.build compiles these files together with the rest of the logic of a node.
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

# The same files as a standalone library, which needs only the standard library. See membership_test in tests/meson.build.
membership_lib = static_library('hogwild_membership', membership_sources, include_directories: root_include,
  build_by_default: false)
