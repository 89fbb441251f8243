//go:build unix

package conformance

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestContractIsWellFormed(t *testing.T) {
	c, err := parseContract(contractText)
	require.NoError(t, err)
	for _, topic := range c.topics {
		assert.Contains(t, Cases(nil), topic.name)
		for _, s := range topic.scenarios {
			assert.NotEmpty(t, s.rows, s.title)
			for _, variant := range c.expand(*s) {
				for _, r := range variant.rows {
					_, err := parseStep(r.text, time.Second)
					assert.NoError(t, err, "line %d", r.line)
				}
			}
		}
	}
}

func TestDifferenceNeedsAReason(t *testing.T) {
	for _, line := range []string{
		"except go -> busy", "except go -> busy (idiom: )", "except go -> busy (history: it always was)", "go lacks block",
	} {
		_, err := parseContract("case c\nscenario s\nA plain a\n" + line)
		assert.ErrorContains(t, err, "contract.txt:4: a difference needs its reason", line)
	}
	_, err := new(contract).languageOf([]string{"go", "callers"})
	assert.ErrorContains(t, err, "whether go lacks")
}

func TestMalformedSteps(t *testing.T) {
	for _, text := range []string{"A takes a", "A $typo a", "A plain", "A plain a:red", "A plain a soon", "pause 1"} {
		_, err := parseStep(text, time.Second)
		assert.Error(t, err, text)
	}
}

func TestScenarioCanFail(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	s := startNode(t)
	s.Program.Command = []string{servers.GoDriver(t)}
	const difference = "A plain a\nexcept go -> busy (idiom: none)"
	for _, c := range []struct {
		language, steps string
		want            verdict.Verdict
		detail          string
	}{
		{"go", "let f = plain function\nlet f2 = plain passed\nA $f a\nB $f2 a -> queued", verdict.Pass, "4 runs passed"},
		{"go", "A plain a\nB plain a try", verdict.Violated, "contract.txt:4: B plain a try: got busy; want ok"},
		{"go", "A plain a -> queued", verdict.Violated, "got ok; want queued"},
		{"go", "A plain a\nstate a+b -> held", verdict.Violated, "got free; want held"},
		{"go", difference, verdict.Violated, "got ok; want busy"},
		{"python", difference, verdict.Pass, "1 runs passed"},
		{"ruby", difference, verdict.Unsupported, "1 not supported"},
	} {
		table, err := parseContract("case c\nscenario s\n" + c.steps)
		require.NoError(t, err)
		features := append(slices.Collect(maps.Keys(featurePatterns)), c.language)
		s.Prefix += "x"
		r := s.runTopic(t.Context(), testCase{contract: table, topic: table.topics[0]}, features)
		assert.Equal(t, c.want, r.Verdict, c.steps)
		assert.Contains(t, r.Detail, c.detail)
	}
}
