//go:build external

package differential

import "slices"

// shrinkTriesMax bounds the effort for one phrase.
const shrinkTriesMax = 600

// shrink shortens a phrase for as long as its text still fails. The result is still a phrase of
// the grammar, so it has no unspecified behavior either.
func (g grammar) shrink(whole *phrase, fails func(text string) bool) {
	tries := 0
	var visit func(p *phrase)
	visit = func(p *phrase) {
		for _, replacement := range g.replacements(p) {
			if tries == shrinkTriesMax {
				return
			}
			tries++
			original := *p
			*p = *replacement
			if fails(whole.String()) {
				break
			}
			*p = original
		}
		for _, part := range slices.Concat(p.parts...) {
			visit(part)
		}
	}
	for size := 0; size != len(whole.String()); {
		size = len(whole.String())
		visit(whole)
	}
}

// replacements returns shorter phrases that fit where p is, shortest first: a few of the rule's
// simplest, and those within p.
func (g grammar) replacements(p *phrase) []*phrase {
	var found []*phrase
	for n := range 3 {
		found = append(found, g.expand(random(n), p.rule, p.flags, 0))
	}
	for within := slices.Concat(p.parts...); len(within) > 0; within = within[1:] {
		if q := within[0]; q.rule == p.rule && slices.Equal(q.flags, p.flags) {
			found = append(found, q)
		}
		within = append(within, slices.Concat(within[0].parts...)...)
	}
	size := len(p.String())
	found = slices.DeleteFunc(found, func(q *phrase) bool { return len(q.String()) >= size })
	slices.SortStableFunc(found, func(a, b *phrase) int { return len(a.String()) - len(b.String()) })
	return slices.CompactFunc(found, func(a, b *phrase) bool { return a.String() == b.String() })
}
