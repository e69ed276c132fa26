#pragma once

// Decorators that decide where a test case runs. All but extended() and real_kernel() move it from
// the default tier to Meson's suite `slow`, which the system tier runs. tests/meson.build lists the
// labels of each program.

#include <boost/test/unit_test.hpp>

namespace hogwild {

/// Marks a test that keeps a core busy for about a second or more.
inline auto expensive() { return boost::unit_test::label("expensive"); }

/// Marks a long simulation that CI should still run. It moves to the extended tier.
inline auto extended() { return boost::unit_test::label("extended"); }

/// Marks a test that a busy machine could fail. Try a StoppedClock first.
inline auto real_time() { return boost::unit_test::label("real_time"); }

/// Marks a test that needs root.
inline auto privileged() { return boost::unit_test::label("privileged"); }

/// Marks a test of a Linux interface that QEMU's user mode lacks. check_arm.sh leaves it out.
inline auto real_kernel() { return boost::unit_test::label("real_kernel"); }

}  // namespace hogwild
