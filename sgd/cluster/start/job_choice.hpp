#pragma once

#include <string>
#include <variant>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// The reason why this member cannot take part in the cluster's job.
struct Refusal {
  std::string reason;  ///< May quote class names, which are user data.
};

/// The job of the next run, or the reason why this member cannot accept one.
using JobChoice = std::variant<Job, Wait, Refusal>;

/// Returns the job that the members without a run state; see RunOptions::defines_job().
///
/// The job of a member without --join takes precedence. Other differences between stated jobs are
/// for the user to resolve, so all members wait. The result depends only on the command lines of
/// the live members, and neither on their order nor on their clocks.
[[nodiscard]] JobChoice choose_job(const LocalMember& local);

}  // namespace hogwild::sgd
