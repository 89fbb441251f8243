//go:build external

package dashboard

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Every node, leader or not, shows what happened before the page was opened.
func TestHistory(t *testing.T) {
	c := start(t, 3)
	anna, ben := c.client("anna"), c.client("ben")
	c.collide(anna, ben, "a", "b")
	require.NoError(t, c.hold(anna, "deploy").Release(t.Context()))
	c.hold(ben, "deploy")
	c.wait(anna, "deploy")
	b := open(t)
	b.look(1280, "light")
	for _, endpoint := range c.endpoints {
		b.visit("http://" + endpoint + "/ui#lock=deploy")
		b.until("the timeline", `[...document.querySelectorAll('.lanes svg')]
			.map((lane) => lane.previousSibling.textContent + ': ' + lane.ariaLabel).join('; ')
			=== 'anna: 1 hold, 1 wait; ben: 1 hold, 0 waits'`)
		b.until("the graphs", `[...document.querySelectorAll('#totals small')]
			.filter((caption) => /peak (?!0$)/.test(caption.textContent)).length === 5`)
		b.until("the deadlock",
			`/a deadlock was rejected.*ben waits for "a", held by anna/.test(document.querySelector('#findings').innerText)`)
	}
	for _, complaint := range b.said() {
		t.Errorf("the console says: %s", complaint)
	}
}

func TestRunsShareALane(t *testing.T) {
	c := start(t, 1)
	for _, label := range []string{"web1/11/backup", "web1/12/backup", "web2/13/backup", "web1/14/restore"} {
		require.NoError(t, c.hold(c.client(label), "db").Release(t.Context()))
	}
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#lock=db")
	b.until("the timeline", `document.querySelectorAll('.lanes .hold').length === 4`)
	require.Equal(t, []string{"web1/backup", "web1/restore", "web2/backup"},
		ask[[]string](b, `[...document.querySelectorAll('.lanes .client')].map((lane) => lane.textContent)`))
	require.Contains(t, ask[string](b, `document.querySelector('.lanes svg').textContent`), "web1/12/backup held for")
}
