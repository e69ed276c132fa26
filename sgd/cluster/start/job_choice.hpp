#pragma once

#include <string>
#include <variant>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// The reason why this member cannot take part in the cluster's job.
struct Refusal {
  std::string reason;  ///< The explanation. It may contain user data, such as class names.
};

/// The job of the next run, or the reason why this member cannot accept one.
using JobChoice = std::variant<Job, Wait, Refusal>;

/// Returns the job defined by the members that are not in a run; see RunOptions::defines_job().
///
/// A job defined by a member without --join takes precedence. Any other conflict between job
/// definitions must be resolved by the user, so all members wait. The result depends only on the
/// command lines of the live members, not on their start order or their clocks.
[[nodiscard]] JobChoice choose_job(const LocalMember& local);

}  // namespace hogwild::sgd
