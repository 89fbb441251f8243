package api

import (
	"iter"
	"slices"
	"strings"
)

// PrefixSeparators are the characters that can end a prefix. Redis keys conventionally use colons.
const PrefixSeparators = "/:"

// ValidPrefix reports whether a prefix lock can have this name: a valid name that ends with a slash
// or a colon, and contains at most PrefixDepthMax of them.
func ValidPrefix(name string) bool {
	for prefix := range Prefixes(name + "-") {
		if prefix == name {
			return ValidName(name)
		}
	}
	return false
}

// IsBelow reports whether a prefix lock on prefix excludes a different name.
func IsBelow(name, prefix string) bool {
	return len(name) > len(prefix) && strings.HasPrefix(name, prefix)
}

// Prefixes yields the valid prefixes that a name is below, outermost first.
func Prefixes(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		end := 0
		for range PrefixDepthMax {
			at := strings.IndexAny(name[end:], PrefixSeparators)
			end += at + 1
			if at < 0 || end == len(name) || !yield(name[:end]) {
				return
			}
		}
	}
}

func isPrefix(w LockSpec) bool { return w.Kind == KindPrefix }

// Covers reports whether w is a prefix that a name is below.
func (w *LockSpec) Covers(name string) bool { return w.Kind == KindPrefix && IsBelow(name, w.Name) }

// validatePrefix checks a prefix among the specs of an acquire. A request for both a prefix and a
// name below it would wait for itself.
func (w *LockSpec) validatePrefix(all []LockSpec) flaw {
	switch {
	case w.Mode != Exclusive || w.Permits != 0 || w.Limit != 0:
		return flaw{Status: StatusInvalid}
	case !ValidPrefix(w.Name), slices.ContainsFunc(all, func(o LockSpec) bool { return w.Covers(o.Name) }):
		return invalid(LimitPrefix)
	}
	return flaw{}
}
