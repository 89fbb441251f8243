package keyspace

import "cmp"

// Holds reports whether a comparison is true.
func (d *data) Holds(c *Compare) bool {
	any, all := false, true
	d.walk(c.Interval, func(p *Pair) bool {
		any, all = true, c.of(p)
		return all
	})
	if !any {
		return c.Field != FieldValue && c.of(&Pair{})
	}
	return all
}

func (c *Compare) of(p *Pair) bool {
	given := Pair{
		Value: c.Value, Created: Revision(c.Number), Modified: Revision(c.Number), Version: c.Number,
		Lease: LeaseID(c.Number),
	}
	switch order := c.Field.compare(p, &given); c.Relation {
	case Equal:
		return order == 0
	case NotEqual:
		return order != 0
	case Greater:
		return order > 0
	default:
		return order < 0
	}
}

// compare orders pairs by a field.
func (f Field) compare(a, b *Pair) int {
	switch f {
	case FieldVersion:
		return cmp.Compare(a.Version, b.Version)
	case FieldCreated:
		return cmp.Compare(a.Created, b.Created)
	case FieldModified:
		return cmp.Compare(a.Modified, b.Modified)
	case FieldValue:
		return cmp.Compare(a.Value, b.Value)
	case FieldLease:
		return cmp.Compare(a.Lease, b.Lease)
	default:
		return cmp.Compare(a.Key, b.Key)
	}
}
