package history

import "errors"

// validateStage requires the fields that give a detach, a resume, a finish or a lapse its meaning.
func (o *Op) validateStage() error {
	switch {
	case o.Stage == 0 && (o.Kind == Detach || o.Kind == Lapse || o.Kind == Finish):
		return errors.New(`no "stage": number the detached holds from 1, and never record a ticket`)
	case o.Kind == Detach && o.MaxHold <= 0:
		return errors.New(`detach needs a positive "max_hold"`)
	case o.Kind == Detach && len(o.Tokens) > 1:
		return errors.New(`a detach has only the token of its first lock`)
	case o.Follows != 0 && (!o.Parks || o.Follows >= o.Stage):
		return errors.New(`a detach that "follows" a stage needs "parks", and a higher "stage"`)
	case o.Kind == Finish && (len(o.Wants) == 0 || o.Grant != 0):
		return errors.New(`a finish has the "wants" of its ticket, and no "grant"`)
	case o.Kind == Lapse && (o.Session != 0 || o.At != nil):
		return errors.New(`no check reads "session" or "at" in a lapse: omit them`)
	case o.Resumes() && o.Wait != 0:
		return errors.New(`an acquire with a "stage" has no "wait"`)
	}
	return nil
}

// checkStages requires that a stage identifies one detach. A resume can name a stage that has none,
// as a made-up ticket does.
func (v *validator) checkStages() {
	detaches := make(map[uint64]*Op)
	for _, o := range v.ops {
		if o.Kind != Detach {
			continue
		}
		if other := detaches[o.Stage]; other != nil {
			v.errorf(o, `another detach (%s) has the stage %d: give each its own`, v.where(other), o.Stage)
		}
		detaches[o.Stage] = o
	}
	for _, o := range v.ops {
		if o.Kind == Lapse && detaches[o.Stage] == nil {
			v.errorf(o, "no detach has the stage %d", o.Stage)
		}
		if d := detaches[o.Stage]; o.Kind == Finish && d != nil && !d.Parks {
			v.errorf(o, `no check reads a finish whose detach (%s) lacks "parks"`, v.where(d))
		}
	}
}
