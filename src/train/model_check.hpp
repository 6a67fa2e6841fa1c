// Whether a model can take part in a run: its lengths, its layout, and what the run's codecs would
// do to it.
#pragma once

#include "moshpit/result.hpp"
#include "moshpit/run_plan.hpp"
#include "moshpit/trained_model.hpp"

namespace moshpit {

// The model with its tensors in the run's order, and without attachments if the run has none. The
// error names the first difference.
Result<TrainedModel> fit_to_plan(const RunPlan& plan, TrainedModel model);

}  // namespace moshpit
