package jobs

import (
	"cmp"
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// isDone reports whether the last success counts for a slot.
func (j *Job) isDone(slot api.Slot) bool {
	return slot.At <= j.Done.At || j.Done.Covers(slot) || j.Inherits(slot)
}

// attempts returns how many runs that have started a slot's work have ended.
func (j *Job) attempts(slot api.Slot) (n int) {
	for _, r := range j.Results {
		if r.Matches(slot) {
			n += int(r.Attempts)
		}
	}
	return n
}

// recordSlot records how a slot's run has ended, and returns the run's result. isNew is false if
// that replaces the same run's earlier result. Only the first success counts. There can be another
// if a run was forced, or was repeated before its report arrived.
func (j *Job) recordSlot(run *api.Run, isNew bool) api.RunResult {
	at, found := slices.BinarySearchFunc(j.Results, run.Slot.At, func(r api.SlotResult, slot api.WallTime) int {
		return cmp.Compare(r.At, slot)
	})
	forgotten := !found && at == 0 && len(j.Results) == api.SlotsKept && run.Slot.At <= j.Done.At
	succeeded := slices.ContainsFunc(j.Results, func(r api.SlotResult) bool {
		return r.Result == api.RunOK && r.Matches(run.Slot)
	})
	//fault:slot-succeeds-twice false
	if forgotten || succeeded {
		if run.Result == api.RunOK {
			return api.RunRepeated
		}
		return run.Result
	}
	results := slices.Clone(j.Results)
	if !found {
		results = slices.Insert(results, at, api.SlotResult{Slot: run.Slot})
	}
	r := &results[at]
	r.Result = run.Result
	if isNew && run.Result != api.RunNotStarted && r.Attempts < math.MaxUint8 {
		r.Attempts++
	}
	oldest := 0
	//fault:slot-forgets-itself false
	if at == 0 { // a clock that was ahead can have filled the rest, and this slot's attempts must count
		oldest = 1
	}
	if len(results) > api.SlotsKept {
		results = slices.Delete(results, oldest, oldest+1)
	}
	j.Results = results
	if run.Result == api.RunOK && run.Slot.At > j.Done.At {
		j.succeed(run)
	}
	return run.Result
}

// succeed makes a run's slot the latest one that has succeeded.
func (j *Job) succeed(run *api.Run) {
	j.Done, j.DoneStarted = run.Slot, run.Started.Wall
	j.Missed, j.TurnedAway = 0, api.Refusal{}
	// Another host's tick for the same slot can have been rejected, and would be again. Other work
	// can have a schedule of its own, and is not seen again before its next slot.
	rejected := &j.Rejected
	isRivalsTurn := rejected.Verdict != api.TickOtherWork || run.Slot.At >= rejected.Slot.Next
	if run.Slot.At > rejected.At && run.Slot.At != rejected.Slot.At && isRivalsTurn {
		j.Rejected = api.Refusal{}
	}
}

// forgetFuture deletes the results of slots that only a wrong clock can have reached.
func (j *Job) forgetFuture(clock api.WallTime) {
	isFuture := func(r api.SlotResult) bool { return api.IsFuture(r.At, clock) }
	j.Results = slices.DeleteFunc(slices.Clone(j.Results), isFuture)
	j.Done, j.DoneStarted = api.Slot{}, 0
	for _, r := range j.Results {
		if r.Result == api.RunOK {
			j.Done, j.DoneStarted = r.Slot, r.At
		}
	}
}
