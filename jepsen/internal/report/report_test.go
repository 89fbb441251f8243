package report

import (
	"bytes"
	"encoding/xml"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
)

const ms = int64(1e6)

// sample covers ten seconds with two clients. There is a response every 100 ms, except from 2 s to
// 4.5 s (the leader was killed) and from 6 s to 7.5 s (no fault).
func sample() Page {
	p := Page{
		Title: "lockd, <mixed>", Service: "lockd", Verdict: "pass", Facts: []string{"seed 7"},
		Figures:  []Figure{{"cluster-wide power failures", 1}, {"operations", 12345}},
		Outcomes: Outcomes{"acquire ok": 1200, "acquire busy": 300, "acquire no_session": 1, "close ok": 2},
		Faults: []Fault{
			{"pause all", "n1 n2 n3", 8000 * ms, 8300 * ms, ""}, {"kill the leader", "n1", 2000 * ms, 4000 * ms, ""},
			{"kill the leader", "n2", 9000 * ms, 9100 * ms, ""},
		},
		Terms: []Term{{"n1", 2, -500 * ms, 2000 * ms}, {"n2", 3, 4200 * ms, 20000 * ms}, {"n9", 4, 30000 * ms, 40000 * ms}},
		Processes: []Process{
			{"n1", -900 * ms, -100 * ms, 2000 * ms}, {"n1", 4000 * ms, 4100 * ms, 4100 * ms},
			{"n1", 4100 * ms, 4400 * ms, 20000 * ms}, {"n2", -900 * ms, -100 * ms, 20000 * ms},
		},
	}
	for t := int64(0); t <= 10000; t += 100 {
		if t > 2000 && t < 4500 || t > 6000 && t < 7500 {
			continue
		}
		p.History = append(p.History, history.Op{
			ID: len(p.History), Client: 1 + int(t/100%2), Kind: history.Renew, Call: (t - 20) * ms, Return: t * ms,
			Status: history.OK})
	}
	p.History[0].Call, p.History[0].Return = 0, ms
	p.History = append(p.History,
		history.Op{ID: 200, Client: 3, Kind: history.Acquire, Call: 5000 * ms, Status: history.Unknown},
		history.Op{
			ID: 201, Client: 4, Kind: history.Acquire, Call: 2500 * ms, Return: 3000 * ms, Status: history.Fail,
			Code: history.Unavailable,
		},
		history.Op{
			ID: 202, Client: 5, Kind: history.Acquire, Call: 5000 * ms, Return: 5050 * ms, Status: history.Fail,
			Code: history.Busy,
		})
	return p
}

func written(t *testing.T, p Page) string {
	t.Helper()
	var out bytes.Buffer
	require.NoError(t, p.Write(&out))
	return out.String()
}

func TestPage(t *testing.T) {
	text := written(t, sample())
	for _, want := range []string{
		"<title>lockd, &lt;mixed&gt;: pass</title>", `<span class="verdict pass">pass</span>`, "<li>seed 7</li>",
		// Terms, elections and recoveries.
		`<title>n2 led in term 3 from 4.2 s to 10.0 s</title>`,
		"n1 (2)</text>", `class="vacant"`, "election: no leader for 2.2 s, then n2 in term 3",
		"<title>n1 does not serve from 2.0 s to 4.4 s</title>", "<td class=\"n\">3</td><td>n2</td>",
		// Faults with their nodes.
		`<title>kill the leader (n1) from 2.0 s to 4.0 s</title>`, ">n1 n2 n3</text>", "<td>pause all</td><td>n1 n2 n3</td>",
		">kill the leader</text>",
		// Gaps and their reasons.
		`<tr><td class="n">2.0 s</td><td class="n">2.5 s</td><td>kill the leader (n1); election: no leader for 2.2 s, then n2 (term 3) from 4.2 s</td></tr>`,
		`<tr><td class="n">6.0 s</td><td class="n">1.5 s</td><td><strong>unexplained</strong></td></tr>`,
		// Axes, including the throughput chart's.
		">10 s</text>", ">100 ms</text>", ">15</text>", ">20</text>", "6 per second on average, 20 at most",
		`class="dots ok"`, `class="dots fail"`, `class="dots unknown"`, "1 operation got no response",
		// Outcomes and figures are tables.
		`<th scope="rowgroup" rowspan="3">acquire</th><td>ok</td><td class="n">1,200</td><td class="n">79.9 %</td><td>done</td>`,
		`<td>no session</td><td class="n">1</td>`, `<th scope="row">operations</th><td class="n">12,345</td>`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in the page", want)
		}
	}
	for what, want := range map[string]int{
		`class="fault"`: 3, `class="term `: 2, `class="down"`: 1, `class="mark"`: 2, `class="won"`: 3, `class="gap"`: 6,
	} {
		if n := strings.Count(text, what); n != want {
			t.Errorf("%d times %s, want %d", n, what, want)
		}
	}
}

// The page is self-contained and well formed, and its charts have text alternatives.
func TestPageIsSelfContained(t *testing.T) {
	for name, p := range map[string]Page{
		"full": sample(), "violated": twoHolders(), "empty": {}, "holds": {Holds: true, History: sample().History},
	} {
		text := written(t, p)
		for _, never := range []string{"http:", "https:", "src=", "url(", "@import", "<script", "map[", "NaN", "Inf", "%!"} {
			if strings.Contains(text, never) {
				t.Errorf("%s: there is %q in the page", name, never)
			}
		}
		for _, always := range []string{`lang="en"`, `name="viewport"`, "prefers-color-scheme: dark",
			"color-scheme: light dark"} {
			if !strings.Contains(text, always) {
				t.Errorf("%s: there is no %q in the page", name, always)
			}
		}
		tags := xml.NewDecoder(strings.NewReader(strings.Replace(text, "<!doctype html>", "", 1)))
		tags.Entity = xml.HTMLEntity
		for {
			token, err := tags.Token()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatalf("%s: got %v; want no error", name, err)
			}
			tag, is := token.(xml.StartElement)
			if is && tag.Name.Local == "svg" && (attribute(tag, "role") != "img" || attribute(tag, "aria-label") == "") {
				t.Errorf("%s: a drawing without words: %v", name, tag)
			}
			if is && attribute(tag, "class") == "scroll" &&
				(attribute(tag, "tabindex") != "0" || attribute(tag, "aria-label") == "") {
				t.Errorf("%s: it cannot be scrolled by keys: %v", name, tag)
			}
		}
	}
}

func attribute(tag xml.StartElement, name string) string {
	at := slices.IndexFunc(tag.Attr, func(a xml.Attr) bool { return a.Name.Local == name })
	if at < 0 {
		return ""
	}
	return tag.Attr[at].Value
}

// The summary fits what is on the page.
func TestSummary(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Page)
		want   string
	}{
		"it is right": {func(*Page) {}, "5 clients made 66 calls to 2 nodes of lockd in 10.0 s, while 3 " +
			"faults of 2 kinds were injected, such as \"pause all\". A new leader was elected 1 time."},
		"one fault": {func(p *Page) { p.Faults, p.Clients = p.Faults[:1], 1 },
			"1 client made 66 calls to 2 nodes of lockd in 10.0 s, while 1 fault was injected: pause all."},
		"it is left alone": {func(p *Page) { p.Faults = nil }, "The test itself injected no faults."},
		"holds":            {func(p *Page) { p.Holds = true }, "5 clients held a lock of 2 nodes of lockd 66 times"},
		"unnamed service":  {func(p *Page) { p.Service, p.Processes = "", nil }, "calls to the service"},
	} {
		p := sample()
		c.change(&p)
		p.clamp(10000 * ms)
		if got := p.summary(10000 * ms); !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestOutcomes(t *testing.T) {
	want := "acquire: 1,200 ok, 300 busy, 1 no session; close: 2 ok"
	if got := sample().Outcomes.String(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	for n, want := range map[int]string{
		0: "0 kills", 1: "1 kill", 2: "2 kills", 999: "999 kills", 1000: "1,000 kills", 1234567: "1,234,567 kills",
	} {
		if got := Plural(n, "kill", "kills"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A gap lists what happened during it.
func TestReasons(t *testing.T) {
	p := sample()
	p.clamp(10000 * ms)
	for _, c := range []struct {
		begin, end int64
		want       string
	}{
		{500, 1900, ""},
		{1900, 4600, "kill the leader (n1)|election: no leader for 2.2 s, then n2 (term 3) from 4.2 s"},
		{4100, 5200, "election: no leader for 2.2 s, then n2 (term 3) from 4.2 s"},
		{4250, 4390, "did not serve: n1"},
		{8100, 9050, "pause all (n1 n2 n3)|kill the leader (n2)"},
	} {
		if got := strings.Join(p.reasons(c.begin*ms, c.end*ms), "|"); got != c.want {
			t.Errorf("from %d to %d: %q, want %q", c.begin, c.end, got, c.want)
		}
	}
	p.Terms = p.Terms[:1] // no further leader is elected
	if got := strings.Join(p.reasons(5000*ms, 6500*ms), "|"); got != "no leader from 2.0 s" {
		t.Errorf("got %q; want %q", got, "no leader from 2.0 s")
	}
}

// The headline claims nothing that was not checked.
func TestHeadline(t *testing.T) {
	for want, p := range map[string]Page{
		"the history is linearizable":                           {Verdict: "pass"},
		"no lock had conflicting holders":                       {Verdict: "pass", Holds: true},
		"a check failed":                                        {Verdict: "pass", Findings: []string{"the nodes differ"}},
		"the history is not linearizable":                       {Verdict: "violated", Linearizability: "violated"},
		"the history is linearizable, but another check failed": {Verdict: "violated", Linearizability: "pass"},
		"too little evidence that the service is linearizable":  {Verdict: "undecided", Linearizability: "pass"},
	} {
		require.Equal(t, want, p.Headline())
	}
}

func TestOrderOfSections(t *testing.T) {
	p := twoHolders()
	p.Facts = []string{"seed 7"}
	p.NotTried = []string{"power failures"}
	require.Regexp(t, `(?s)not linearizable</h1>.*<svg.*What went wrong.*seed 7.*power failures</li></ul>\s*</main>`,
		written(t, p))
}

// A recorded history can be on any clock.
func TestOtherClocks(t *testing.T) {
	for _, origin := range []int64{1.8e18, -1e12} {
		p := twoHolders()
		for i := range p.History {
			p.History[i].Call += origin
			p.History[i].Return += origin
		}
		require.Contains(t, written(t, p), "in 3.0 s")
		require.Equal(t, origin, p.History[0].Call, "the caller's history")
	}
	require.LessOrEqual(t, len(timeAxis(1.8e18).Ticks), 16)
}
