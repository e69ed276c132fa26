#pragma once

namespace hogwild {

template <typename Signature>
class FunctionRef;

/// Refers to a lambda without owning it, like std::function_ref of C++26. Use it only as a
/// parameter. It instantiates far less code for each lambda than std::function.
template <typename Result, typename... Arguments>
class FunctionRef<Result(Arguments...)> {
 public:
  template <typename Function>
  FunctionRef(const Function& function) : function_(&function), call_(call<Function>) {}

  Result operator()(Arguments... arguments) const { return call_(function_, arguments...); }

 private:
  template <typename Function>
  static Result call(const void* function, Arguments... arguments) {
    return (*static_cast<const Function*>(function))(arguments...);
  }

  const void* function_;
  Result (*call_)(const void*, Arguments...);
};

}  // namespace hogwild
