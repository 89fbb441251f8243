//go:build external

package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/memory"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/installed"
)

// markup is a lock name that would run a script if the page parsed it as HTML.
const markup = `<img src=x onerror="window.fooled=1">"'&amp;`

// TestDashboard plays an operator and an attacker against one cluster.
func TestDashboard(t *testing.T) {
	c := start(t, 3)
	first, second := c.client("first"), c.client(markup)
	grant := c.hold(first, "nightly")
	c.hold(first, markup)
	c.wait(second, "nightly")
	for i := range 20 {
		c.hold(first, fmt.Sprintf("row/%02d", i))
	}
	b := open(t)
	b.look(1300, "light")
	b.visit(c.url() + "/ui")
	b.until("the list of locks", `document.querySelectorAll('#locks tbody tr').length === 22`)
	quiet := func(t *testing.T) {
		t.Helper()
		for _, complaint := range b.said() {
			t.Errorf("the console says: %s", complaint)
		}
	}
	quiet(t)

	t.Run("a name is text", func(t *testing.T) {
		b.until("the name", fmt.Sprintf(`[...document.querySelectorAll('#locks a')].some((a) => a.textContent === %q)`,
			markup))
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`location.hash = 'lock=' + encodeURIComponent(%q)`, markup)))
		b.until("the details", fmt.Sprintf(`document.querySelector('#lock-title').textContent === %q`, markup))
		if ask[bool](b, `document.querySelector('img') !== null || 'fooled' in window`) {
			t.Error("a name has become markup")
		}
		quiet(t)
	})

	t.Run("live, and the focus stays", func(t *testing.T) {
		b.do(chromedp.Evaluate[chromedp.Void](`location.hash = 'lock=nightly'`))
		b.until("the holder",
			`document.querySelector('#lock-title').textContent === 'nightly' && document.querySelector('#lock tbody').innerText.includes('first')`)
		b.do(chromedp.Evaluate[chromedp.Void](`(window.row = document.querySelector('#locks a')).focus()`))
		if err := grant.Release(context.Background()); err != nil {
			t.Fatal(err)
		}
		b.until("the next holder", `document.querySelector('#lock tbody').innerText.includes('img src')`)
		b.do(chromedp.Evaluate[chromedp.Void](`document.querySelector('#lock details').open = true`))
		b.until("what happened", `document.querySelector('#lock details table').innerText.includes('released')`)
		if !ask[bool](b, `document.activeElement === window.row && window.row.isConnected`) {
			t.Error("the focus has gone")
		}
		quiet(t)
	})

	t.Run("release by force", func(t *testing.T) {
		b.click(`#lock tr:not(.gone) .danger`)
		b.until("the question", `document.querySelector('#ask').open && document.activeElement.textContent === 'Cancel'`)
		b.do(chromedp.KeyEvent("\x1b"))
		b.until("its end", `!document.querySelector('#ask').open`)
		if ask[string](b, `document.activeElement.className`) != "danger" {
			t.Error("the focus is not where it was")
		}
		b.click(`#lock tr:not(.gone) .danger`)
		b.click(`#ask .yes`)
		b.until("a free lock",
			`!document.querySelector('#ask').open && document.querySelector('#lock .facts').textContent.startsWith('Free')`)
		quiet(t)
	})

	t.Run("one moment", func(t *testing.T) {
		const holders = `[...document.querySelectorAll('#sessions tbody tr')].filter((row) => row.innerText.includes('turns'))`
		for _, label := range []string{"anna", "berta", "carl"} {
			grant := c.hold(c.client(label), "turns")
			b.until(label, fmt.Sprintf(`%s.some((row) => row.innerText.includes(%q))`, holders, label))
			if n := ask[int](b, holders+".length"); n != 1 {
				t.Errorf("%d sessions hold one exclusive lock", n)
			}
			if err := grant.Release(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
		quiet(t)
	})

	t.Run("another leader", func(t *testing.T) {
		before := ask[string](b, `document.querySelector('#leader').textContent`)
		b.click(`#nodes tr:not([hidden]) button:not([hidden])`)
		b.click(`#ask .yes`)
		b.until("another leader",
			fmt.Sprintf(`!document.querySelector('#ask').open && /^Leader /.test(document.querySelector('#leader').textContent)
			&& document.querySelector('#leader').textContent !== %q`, before))
		quiet(t)
	})

	t.Run("lists", func(t *testing.T) {
		shown := `document.querySelectorAll('#locks tbody tr:not([hidden])').length`
		if n := ask[int](b, shown); n != 12 {
			t.Errorf("%d rows at first", n)
		}
		b.click(`#locks .more`)
		b.until("all rows", shown+` > 12`)
		b.click(`#locks label:last-of-type`)
		b.until("the other order", `document.querySelector('#locks input[value=queue]').checked`)
		b.click(`#lock .close`)
		b.until("no details", `document.querySelector('#lock').hidden`)
		b.do(chromedp.SendKeys(chromedp.CSS("#name"), "row/07\r"))
		b.until("the lock", `document.querySelector('#lock-title').textContent === 'row/07'`)
		quiet(t)
	})

	t.Run("a deadlock", func(t *testing.T) {
		c.collide(first, c.client("other"), "one", "two")
		b.until("the deadlock",
			`document.querySelector('#findings').checkVisibility() && document.querySelector('#findings tbody').innerText.includes('a deadlock was rejected')`)
		if n := ask[int](b, `document.querySelectorAll('#findings a').length`); n != 2 {
			t.Errorf("%d links to locks", n)
		}
		const top = `document.querySelector(%q).getBoundingClientRect().top`
		for _, width := range []int64{400, ask[int64](b, "innerWidth")} {
			b.look(width, "light")
			b.until("findings that cannot displace the waits", fmt.Sprintf(top+" > "+top, "#findings", "#waits"))
		}
		quiet(t)
	})

	t.Run("hidden, and without a network", func(t *testing.T) {
		says := func(word string) string {
			return fmt.Sprintf(`document.querySelector('#connection').textContent.startsWith(%q)`, word)
		}
		hide := `Object.defineProperty(document, 'hidden', {value: %t, configurable: true}); document.dispatchEvent(new Event('visibilitychange')); undefined`
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(hide, true)))
		b.until("a pause", says("Paused"))
		b.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(hide, false)))
		b.until("life", says("Live"))
		quiet(t)
		for _, offline := range []bool{true, false} {
			_, err := chromedp.Call(b.ctx, network.EmulateNetworkConditionsByRule, network.EmulateNetworkConditionsByRuleParams{
				MatchedNetworkConditions: []*network.Conditions{{Offline: offline, DownloadThroughput: -1, UploadThroughput: -1}},
			})
			if err != nil {
				t.Fatal(err)
			}
			if offline {
				b.do(chromedp.Evaluate[chromedp.Void](`location.hash = 'lock=row/03'`)) // needs a new connection
				b.until("that it has none", says("No connection"))
			}
		}
		b.until("life again", says("Live"))
		b.said() // discard the connection errors
	})

	t.Run("left open", func(t *testing.T) {
		for i := range 30 {
			c.work(first, fmt.Sprintf("work/%d", i), time.Duration(i)*time.Millisecond)
		}
		b.until("a full list of locks", `document.querySelectorAll('#locks tbody tr').length >= 50`)
		before := elements(b)
		time.Sleep(12 * time.Second)
		if after := elements(b); after > before+before/5 {
			t.Errorf("the browser had %d elements, and then %d", before, after)
		}
		quiet(t)
	})

	t.Run("accessible", func(t *testing.T) {
		checkAccessible(t, b,
			`document.querySelectorAll('#locks tbody tr').length > 0 && !document.querySelector('#lock').hidden`,
			`#lock tr:not(.gone) .danger`)
	})
	t.Run("a foreign page", func(t *testing.T) { checkForeignPage(t, b, c) })
}

// elements counts the DOM nodes that the browser retains, including detached ones. A page that is
// rendered between the collection and the count adds its garbage, so the lowest count is right.
func elements(b *browser) int64 {
	b.t.Helper()
	return min(elementsNow(b), elementsNow(b), elementsNow(b), elementsNow(b))
}

func elementsNow(b *browser) int64 {
	b.t.Helper()
	_, err := chromedp.Call(b.ctx, heapprofiler.CollectGarbage, cdp.Empty{})
	counters, err2 := chromedp.Call(b.ctx, memory.GetDOMCounters, cdp.Empty{})
	if err := errors.Join(err, err2); err != nil {
		b.t.Fatal(err)
	}
	return counters.Nodes
}

// checkAccessible reloads the page, waits for the expression loaded, and runs axe-core in both
// color schemes and at phone width. If dialog is not "", it also runs it after a click on that
// selector.
func checkAccessible(t *testing.T, b *browser, loaded, dialog string) {
	path, err := installed.Cached("browser", "node_modules", "axe-core", "axe.min.js")
	if err != nil {
		t.Fatal(err)
	}
	axe, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf(".ci/deps browser installs it: %v", err)
	}
	// the policy forbids what axe does
	if _, err := chromedp.Call(b.ctx, page.SetBypassCSP, page.SetBypassCSPParams{Enabled: true}); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.Evaluate[chromedp.Void](`window.old = true; location.reload()`))
	b.until("the page", `!window.old && `+loaded)
	b.do(chromedp.Evaluate[chromedp.Void](string(axe) + "; undefined"))
	for _, scheme := range []string{"light", "dark"} {
		for _, width := range []int64{400, 1300} {
			b.look(width, scheme)
			for _, question := range slices.Compact([]bool{false, dialog != ""}) {
				if question {
					b.click(dialog)
				}
				for _, violation := range ask[[]string](b, `axe.run().then((found) => found.violations.map((v) =>
					v.id + ': ' + v.help + ' ' + v.nodes.map((n) => n.html + ' ' + n.failureSummary).join('; ')))`) {
					t.Errorf("%s, %d pixels, question %v: %s", scheme, width, question, violation)
				}
				if question {
					b.click(`#ask .no`)
				}
			}
			if wide := ask[int](b, `document.documentElement.scrollWidth`); wide > int(width) {
				t.Errorf("the page is %d pixels wide, the window %d", wide, width)
			}
		}
	}
	if _, err := chromedp.Call(b.ctx, page.SetBypassCSP, page.SetBypassCSPParams{Enabled: false}); err != nil {
		t.Fatal(err)
	}
}

// checkForeignPage verifies that a cross-origin page, local or remote, can neither read, change nor
// frame anything.
func checkForeignPage(t *testing.T, b *browser, c *testCluster) {
	held := c.hold(c.client("victim"), "victim")
	foreign := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<iframe src="%s/ui"></iframe>`, c.url())
	}))
	defer foreign.Close()
	_, port, _ := net.SplitHostPort(foreign.Listener.Addr().String())
	for _, host := range []string{"127.0.0.1", "localhost"} {
		b.visit("http://" + net.JoinHostPort(host, port))
		for _, attempt := range []string{
			`fetch(node + '/v1/overview').then((r) => r.text())`,
			`fetch(node + '/v1/overview', {mode: 'no-cors'}).then((r) => r.text())`,
			`fetch(node + '/v1/locks/victim/revoke', {method: 'POST', body: '{}'}).then((r) => r.text())`,
			`fetch(node + '/v1/locks/victim/revoke', {method: 'POST', mode: 'no-cors', body: '{}'}).then((r) => r.text())`,
			`fetch(node + '/v1/locks/victim/revoke', {method: 'POST', headers: {'Content-Type': 'application/json'}, body: '{}'}).then((r) => r.text())`,
			`fetch(node + '/v1/members', {method: 'POST', mode: 'no-cors', body: '{}'}).then((r) => r.text())`,
			`new Promise((resolve, reject) => Object.assign(new WebSocket(node.replace('http', 'ws') + '/v1/stream'),
				{onopen: () => resolve('a stream'), onerror: reject}))`,
		} {
			if read := ask[string](b, fmt.Sprintf(`((node) => %s)(%q).catch(() => '')`, attempt, c.url())); read != "" {
				t.Errorf("%s: %s reads %q", host, attempt, read)
			}
		}
		if framed := ask[bool](b,
			`frames.length > 0 && (() => { try { return frames[0].document.querySelector('#locks') !== null } catch { return false } })()`); framed {
			t.Errorf("%s: the page is in a frame", host)
		}
		refused := 0
		for end := time.Now().Add(10 * time.Second); refused == 0 &&
			time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			for _, complaint := range b.said() {
				if strings.Contains(complaint, "frame-ancestors") {
					refused++
				}
			}
		}
		if refused == 0 {
			t.Errorf("%s: the browser has not refused the frame", host)
		}
	}
	if err := held.Release(context.Background()); err != nil {
		t.Errorf("the lock was lost: %v", err)
	}
}

// work makes a client acquire and release a lock repeatedly until the test ends.
func (c *testCluster) work(client *lockapi.Client, name string, pause time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	c.t.Cleanup(cancel)
	go func() {
		for ctx.Err() == nil {
			if grant, err := client.Mutex(name).Acquire(ctx); err == nil {
				_ = grant.Release(ctx)
			}
			select {
			case <-time.After(pause):
			case <-ctx.Done():
			}
		}
	}()
}
