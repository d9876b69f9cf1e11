"""Converts the batches of a drill session to the form in which the trainee sees them.

The trainee sees a batch's number, its `BatchState`, and its logs and metrics.
"""

from scenarios.drill.engine.session import DrillSession
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.trainee.trends import BatchState, ObservedBatch


def batch_state(result: BatchResult) -> BatchState:
    """Return whether a completed batch was `CLEAN` or `IMPACTED`, that is, whether customers were affected.

    Return `UNSCORED` if the batch has no valid result, for example because the host was overloaded.
    """
    if result.invalid:
        return BatchState.UNSCORED
    return BatchState.CLEAN if result.clean else BatchState.IMPACTED


def observed_batches(session: DrillSession) -> list[ObservedBatch]:
    """Return the completed batches of a session, followed by the running one."""
    batches = [
        ObservedBatch(result.number, batch_state(result), observation)
        for result, observation in zip(session.batches, session.observations, strict=True)
    ]
    if (running := session.live_observation) is not None and session.current_batch is not None:
        batches.append(ObservedBatch(session.current_batch.number, BatchState.RUNNING, running))
    return batches
