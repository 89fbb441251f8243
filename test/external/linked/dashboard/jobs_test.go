//go:build external

package dashboard

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// TestJobs follows an operator from the count in the navigation to the output of a failed run.
func TestJobs(t *testing.T) {
	c := start(t, 3)
	client, failing := c.client("cron"), "reports/"+markup
	runOnce := func(name string, result error) {
		spec := job.Spec{Schedule: "@yearly", TZ: "UTC", Window: 400 * 24 * time.Hour, Process: &job.Process{Host: "web1"}}
		grant, err := client.Job(name, spec).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		require.NoError(t, grant.Finish(t.Context(), job.EndOf(result)))
	}
	runOnce("backup", nil)
	runOnce(failing, errors.New("\x1b[31mdisk full\x1b[0m\r\n\u202e"+markup))
	require.NoError(t, client.ExpectJob(t.Context(), "cleanup", time.Hour))
	deployment := client.Job("deploy", job.Spec{Process: &job.Process{HistoryOnly: true}})
	_, err := deployment.Start(t.Context(), lockapi.StartOptions{})
	require.NoError(t, err)

	b := open(t)
	b.look(1300, "light")
	_, err = chromedp.Call(b.ctx, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "Asia/Tokyo"})
	require.NoError(t, err)
	b.visit(c.url() + "/ui")
	b.until("the count", `document.querySelector('#attention').innerText === '1'`)
	b.click(`#to-jobs`)
	const rows = `[...document.querySelectorAll('#jobs tbody th')].map((th) => th.innerText)`
	b.until("the list", rows+`.length === 3 && !document.querySelector('#locks').checkVisibility()`)
	if got := ask[[]string](b, rows); !slices.Equal(got, []string{failing, "backup", "cleanup"}) {
		t.Errorf("the list has %q", got)
	}

	require.Contains(t, ask[string](b, `document.querySelector('#jobs .facts').innerText`), "1 of 3 jobs")

	b.until("the slots",
		`[...document.querySelectorAll('#jobs .slots')].map((row) => row.textContent).join() === '✕,✓'`)

	backup, err := client.InspectJob(t.Context(), "backup")
	require.NoError(t, err)
	clock := backup.LastSuccess.Started.In(time.FixedZone("JST", 9*3600)).Format(" 15:04")
	if got := ask[string](b, `document.querySelector('#jobs tbody').rows[1].innerText`); !strings.Contains(got, clock) {
		t.Errorf("%q lacks the time in the reader's zone,%s", got, clock)
	}
	if got := ask[string](b, `import('./ui/job.js').then(({summary}) => summary({
		summary: 'paused by anna until 2 Jan 2001 03:00: at 04:00', pause: {who: 'anna', until: '2001-01-02T03:00:00Z'}}))`,
	); !strings.HasSuffix(got, "2001 12:00: at 04:00") {
		t.Errorf("the end of a pause is not in the reader's zone: %q", got)
	}

	b.click(`#jobs a`)
	const output = `document.querySelector('#job pre')`
	b.until("the output", fmt.Sprintf(output+`.innerText === %q`, "disk full\n\uFFFD"+markup))
	if ask[bool](b, `document.querySelector('img') !== null || 'fooled' in window`) {
		t.Error("a name or an output has become markup")
	}
	if got := ask[string](b, `document.activeElement.textContent`); got != failing {
		t.Errorf("the focus is on %q", got)
	}
	t.Run("accessible", func(t *testing.T) { checkAccessible(t, b, output+` && `+rows+`.length === 3`, "") })

	runOnce(failing, nil)
	b.until("the retry",
		`document.querySelector('#attention').hidden && document.querySelectorAll('#job tbody tr').length === 2`)
	b.click(`#job .close`)
	b.do(chromedp.SendKeys(chromedp.CSS("#prefix"), "cl"))
	b.until("one job", rows+`.join() === 'cleanup' && document.querySelector('#job').hidden`)
	for _, complaint := range b.said() {
		t.Errorf("the console says: %s", complaint)
	}

	b.visit(c.url() + "/ui#job=" + url.PathEscape("no/such"))
	b.until("the error", `document.querySelector('#job .error').innerText.startsWith('No job has this name')`)
}

func TestFailedSlotIsNotMissed(t *testing.T) {
	c := start(t, 1)
	// The latest slot's window is about to end, and the next slot is a day away.
	now := time.Now().UTC()
	spec := job.Spec{Schedule: now.Format("5 4 15 * * *"), TZ: "UTC", Window: 15 * time.Second, Process: &job.Process{}}
	grant, err := c.client("cron").Job("report", spec).Start(t.Context(), lockapi.StartOptions{})
	require.NoError(t, err)
	require.NoError(t, grant.Finish(t.Context(), job.EndOf(errors.New("disk full"))))

	b := open(t)
	b.look(1300, "light")
	b.visit(c.url() + "/ui#jobs")
	const row = `document.querySelector('#jobs tbody').innerText`
	b.until("the end of the window", row+`.includes('late: ')`)
	require.Contains(t, ask[string](b, row), "late: a slot failed")
}
