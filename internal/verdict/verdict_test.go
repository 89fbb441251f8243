package verdict

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWorst(t *testing.T) {
	for name, c := range map[string]struct {
		parts []Verdict
		want  Verdict
	}{
		"a violation wins":          {[]Verdict{Pass, Undecided, Violated, Stalled, ""}, Violated},
		"a stall is not undecided":  {[]Verdict{Undecided, Stalled}, Stalled},
		"one doubt spoils a pass":   {[]Verdict{Pass, Undecided, Pass}, Undecided},
		"so does a missing verdict": {[]Verdict{Pass, ""}, Undecided},
		"an omitted part does not":  {[]Verdict{NotApplicable, Pass, Unsupported}, Pass},
		"nothing ran":               {[]Verdict{NotApplicable, Unsupported}, Unsupported},
		"no parts":                  {nil, Undecided},
	} {
		assert.Equal(t, c.want, Worst(c.parts...), name)
	}
}
