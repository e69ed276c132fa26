# The exact passes: Newton's method and L-BFGS, and the choice of λ.
sgd_refinement_deps = [sgd_learn_dep, eigen]
sgd_refinement_sources = files(
  'methods/diagonal_preconditioner.cpp',
  'methods/kronecker_preconditioner.cpp',
  'methods/laplace_prior.cpp',
  'methods/lasso.cpp',
  'methods/lbfgs.cpp',
  'methods/mean_loss.cpp',
  'methods/newton.cpp',
  'methods/orthant_lbfgs.cpp',
  'methods/parameter_tiles.cpp',
  'methods/regularized_hessian.cpp',
  'methods/temperature.cpp',
  'passes/block_accumulators.cpp',
  'passes/census.cpp',
  'passes/pass_request.cpp',
  'passes/pass_vector.cpp',
  'passes/problem.cpp',
  'passes/sparse_floats.cpp',
  'passes/sum_rows.cpp',
  'solver/best_model.cpp',
  'solver/evidence.cpp',
  'solver/evidence_selection.cpp',
  'solver/fit.cpp',
  'solver/hidden_signal.cpp',
  'solver/lambda_search.cpp',
  'solver/minimizer.cpp',
  'solver/model_conversion.cpp',
  'solver/penalty_ratios.cpp',
  'solver/plan.cpp',
  'solver/separation.cpp',
  'solver/solver.cpp',
  'solver/solver_state.cpp',
  'solver/validation_selection.cpp',
  'solver/width_schedule.cpp',
)

sgd_refinement_lib = static_library('hogwild_sgd_refinement', sgd_refinement_sources, dependencies: sgd_refinement_deps)

# The factorizations are kernels too.
factorizations_lib = static_library('hogwild_sgd_factorizations', 'methods/factorizations.cpp',
  dependencies: [root_dep, boost], cpp_args: kernel_args, override_options: kernel_options)

sgd_refinement_dep = declare_dependency(link_with: [sgd_refinement_lib, factorizations_lib],
  dependencies: sgd_refinement_deps)
