package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

func (c *Command) validateStore() flaw {
	switch {
	case len(c.Specs) != 1 || !ValidName(c.Specs[0].Name):
		return invalid(LimitName)
	case len(c.Body) > StoredSizeMax:
		return invalid(LimitStored)
	case len(c.Within) > WithinMax:
		return invalid(LimitWithin)
	}
	return flaw{}
}

func (c *Command) codeStore(x *codec.Coder[string]) {
	c.codeNames(x)
	x.Text(&c.Body, StoredSizeMax)
	codec.Number(x, &c.Expires)
}

// Stored is a lock's stored value, and which hold wrote it.
type Stored struct {
	Value string   // any bytes; "" if there is none
	Token Token    // of the hold that wrote it
	Age   Duration // since it was written, or restored from a backup
}
