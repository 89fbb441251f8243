//go:build external

package dashboard

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

var screenshots = flag.String("screenshots", "", "save screenshots of the tests in this directory")

// A browser is a Chromium tab that records its console output.
type browser struct {
	t   *testing.T
	ctx context.Context

	mu      sync.Mutex // guards the field below
	console []string   // errors and warnings
}

func open(t *testing.T, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.Flag("hide-scrollbars", true))
	ctx, end := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	t.Cleanup(end)
	ctx, end = chromedp.NewContext(ctx)
	t.Cleanup(end)
	b := &browser{t: t, ctx: ctx}
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.Type == "error" || m.Type == "warning" || m.Exception != nil {
				b.mu.Lock()
				b.console = append(b.console, m.Text+" "+m.URL)
				b.mu.Unlock()
			}
		}
	}()
	return b
}

// said returns the console's errors and warnings since the last call.
func (b *browser) said() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	said := b.console
	b.console = nil
	return said
}

func (b *browser) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		b.t.Fatal(err)
	}
}

// visit loads a page from scratch.
func (b *browser) visit(url string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(url))
}

// look sets the window width and the color scheme.
func (b *browser) look(width int64, scheme string) {
	b.t.Helper()
	b.do(chromedp.EmulateViewport(width, 900))
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
	})
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	b.do(chromedp.Click(chromedp.CSS(selector)))
}

// ask evaluates an expression, and awaits it if it is a promise.
func ask[T any](b *browser, expression string) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: got %v; want no error", expression, err)
	}
	return value
}

// until waits for an expression to be true. It ignores exceptions, which occur while a page loads.
func (b *browser) until(what, expression string) {
	b.t.Helper()
	expression = "(() => { try { return Boolean(" + expression + ") } catch { return false } })()"
	for end := time.Now().Add(30 * time.Second); !ask[bool](b, expression); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			b.t.Fatalf("%s: not within 30 s. The page says:\n%s\n%q", what, ask[string](b, "document.body.innerText"), b.said())
		}
	}
}

// run evaluates statements.
func (b *browser) run(statements string) {
	b.t.Helper()
	b.do(chromedp.Evaluate[chromedp.Void](statements + "; undefined"))
}

// text returns the visible text of an element.
func (b *browser) text(selector string) string {
	b.t.Helper()
	return ask[string](b, fmt.Sprintf(`document.querySelector(%q).innerText`, selector))
}

// shows waits until an element is visible, and contains some text.
func (b *browser) shows(selector, text string) {
	b.t.Helper()
	b.until(text, fmt.Sprintf(`((e) => e.checkVisibility({visibilityProperty: true}) && e.innerText.includes(%q))(
		document.querySelector(%q))`, text, selector))
}

// screenshot saves the whole page, if -screenshots is given.
func (b *browser) screenshot(name string) {
	b.t.Helper()
	if *screenshots == "" {
		return
	}
	b.run("scrollTo(0, 0)")
	picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	require.NoError(b.t, err)
	require.NoError(b.t, os.MkdirAll(*screenshots, 0o755))
	require.NoError(b.t, os.WriteFile(filepath.Join(*screenshots, name+".png"), picture, 0o644))
}
