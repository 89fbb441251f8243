package data

import (
	"slices"
	"strconv"
	"strings"
)

// OnlyAdds reports whether the change leaves everything that its key had, for at least as long. It
// then ends no hold, however the key represents one.
func (c *Change) OnlyAdds() bool {
	if c.Effect == Keeps || !c.Was.Held {
		return true
	}
	shortens := c.TTL != 0 && (c.Was.Left == 0 || c.TTL < c.Was.Left)
	if c.Effect == Deletes || c.NewExpiry && shortens {
		return false
	}
	if c.Effect == Ends {
		return true
	}
	before, _ := decode(c.Was.Value)
	after, _ := decode(c.Value)
	return extends(after, before)
}

// extends reports whether a value has all of an earlier one.
func extends(after, before value) bool {
	switch before := before.(type) {
	case text:
		after, ok := after.(text)
		return ok && extendsText(string(after), string(before))
	case list:
		after, _ := after.(list)
		added := len(after) - len(before)
		return added >= 0 && (slices.Equal(after[added:], before) || slices.Equal(after[:len(before)], before))
	case set:
		after, _ := after.(set)
		return hasAll(after, before, func(s string) string { return s }, func(_, _ string) bool { return true })
	case hash:
		after, _ := after.(hash)
		return hasAll(after, before, func(f field) string { return f.name },
			func(now, was field) bool { return extendsText(now.value, was.value) })
	case sorted: // a score can be a holder's expiry
		after, _ := after.(sorted)
		return hasAll(after, before, func(m member) string { return m.name },
			func(now, was member) bool { return now.score >= was.score })
	}
	return false
}

// extendsText reports whether a string has been appended to, or a counter incremented.
func extendsText(after, before string) bool {
	was, wasErr := strconv.ParseInt(before, 10, 64)
	now, nowErr := strconv.ParseInt(after, 10, 64)
	if wasErr == nil && nowErr == nil {
		return now >= was
	}
	return strings.HasPrefix(after, before)
}

// hasAll reports whether each element of before is extended by the one with its name in after.
func hasAll[E any](after, before []E, nameOf func(E) string, extends func(now, was E) bool) bool {
	byName := make(map[string]E, len(after))
	for _, e := range after {
		byName[nameOf(e)] = e
	}
	return !slices.ContainsFunc(before, func(was E) bool {
		now, found := byName[nameOf(was)]
		return !found || !extends(now, was)
	})
}
