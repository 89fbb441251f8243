//go:build external

package dashboard

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// search types into the search field, and submits it.
func (b *browser) search(typed string) {
	b.t.Helper()
	b.run(fmt.Sprintf(`document.querySelector('#name').value = %q`, typed))
	b.click("#find button")
}

func (c *testCluster) acquireOverHTTP(name, body string) {
	c.t.Helper()
	response, err := http.Post(c.url()+"/v1/locks/"+name+"/acquire", "application/json", strings.NewReader(body))
	require.NoError(c.t, err)
	require.NoError(c.t, response.Body.Close())
	require.Equal(c.t, http.StatusOK, response.StatusCode)
}

func (c *testCluster) launch(command string, args ...string) *servers.Process {
	return servers.Launch(c.t, append([]string{servers.Program(c.t), command, "--endpoints", c.endpoints[0]}, args...)...)
}

func TestPermitsAndCutLists(t *testing.T) {
	c := start(t, 1)
	client := c.client("worker")
	for i := range 120 {
		c.acquireOverHTTP("pool", `{"mode": "permits", "permits": 2, "limit": 250, "max_hold_ms": 600000}`)
		c.hold(client, fmt.Sprintf("deploy/%03d", i))
	}
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#lock=pool")
	b.shows("#lock .facts", "240 of 250 permits in use, 10 free")
	b.shows("#holders-title", "100 of 120")
	b.shows("#locks", "50 of 121 locks in use")
	b.screenshot("permits")
	c.launch("show", "pool").AwaitText(t, "240 of 250 permits in use, 10 free")

	b.search("dep")
	b.shows("#matches", "50 of 120")
	assert.NotContains(t, b.text("#lock"), "Free")
	b.screenshot("prefix")
	c.launch("show", "dep").AwaitText(t, `"deploy/000"`)
	b.search(" deploy/007")
	b.shows("#lock tbody", "worker")
	b.run(`document.querySelector('.skip').click()`)
	assert.Equal(t, "locks-title #lock=deploy%2F007", ask[string](b, `document.activeElement.id + ' ' + location.hash`))
	b.search(strings.Repeat("é", 300))
	b.shows("#lock .facts", "it has 600 bytes")
	b.recovers()
	assert.Empty(t, b.said())
}

func TestDeadAndWaitingClients(t *testing.T) {
	c := start(t, 1)
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#lock=deploy")
	holder := c.launch("run", "--ttl", "10m", "deploy", "--", "sleep", "600")
	b.shows("#lock .facts", "1 holder")
	waiter := c.launch("run", "--ttl", "10m", "deploy", "--", "sleep", "600")
	for _, who := range []string{"anna", "ben"} {
		c.launch("hold", "deploy", "--wait", "10m", "--who", who, "--hold-key", "the-hold-key-of-"+who)
		b.shows(".lanes", who)
	}
	b.shows("#lock .facts", "3 waiting")
	b.until("a lane for each", `document.querySelectorAll('.lanes svg').length === 4`)
	assert.NotContains(t, b.text("body"), "no session")
	waiter.Kill()
	holder.Kill()
	b.shows("[aria-labelledby=queue-title]", "disconnected")
	b.until("the expiry", `/disconnected.*expires in \d+ min/.test(document.querySelector('#lock tbody').innerText)`)
	b.screenshot("dead-holder")
	assert.Equal(t, "1 h 59 min", ask[string](b, `import('./ui/format.js').then((m) => m.duration(119 * 60e3))`))
}

func TestRevokeSaysWhatHappens(t *testing.T) {
	c := start(t, 1)
	for range 3 {
		c.acquireOverHTTP("readers", `{"mode": "shared", "max_hold_ms": 600000}`)
	}
	c.hold(c.client("anna"), "..")
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#lock=readers")
	b.click(`#lock tr:not(.gone) .danger`)
	b.shows("#ask", "2 other holds remain, so the lock stays held")
	b.screenshot("revoke")
	b.click(`#ask .yes`)
	b.shows("#lock .facts", "2 holders")
	b.search("..")
	b.shows("#lock tbody", "anna")
	b.revokes()
}

func TestJobsLinkAndHost(t *testing.T) {
	c := start(t, 1)
	client := c.client("cron")
	c.runJob(client, "backup", "web1", nil)
	c.runJob(client, "backup", "web2", errors.New("disk full"))
	c.runJob(client, "cleanup", "web1", nil)
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#jobs")
	b.do(chromedp.SendKeys(chromedp.CSS("#prefix"), "ba"))
	b.visit(ask[string](b, "location.href"))
	b.shows("#jobs .facts", "1 of 1 job")
	assert.Equal(t, "web2", b.text("#jobs tbody td:last-child"))
	b.look(390, "light")
	b.screenshot("jobs-phone")
}

func TestLoginMistakes(t *testing.T) {
	c, secret := startWithPolicy(t, "")
	c.runJob(c.client("cron"), "app/backup", "web1", errors.New("private output"))
	b := open(t)
	b.look(1280, "light")
	b.visit(c.url() + "/ui#job=app%2Fbackup")
	b.until("the dialog", `document.querySelector('#login').open`)
	assert.Empty(t, b.text("#login .error"))
	b.screenshot("login")
	b.click("#auth-token")
	b.do(chromedp.KeyEvent("\x1b"))
	b.shows("#connection", "Not logged in")
	b.click("#to-login")
	enter := func(token string) {
		b.run(fmt.Sprintf(`document.querySelector('#auth-token').value = %q; document.querySelector('#login form').requestSubmit()`,
			token))
	}
	for _, pasted := range []string{"“" + secret + "”", secret + "\u200b"} {
		enter(pasted)
		b.shows("#login .error", "curly quote")
	}
	enter(secret)
	b.shows("#job pre", "private output")

	b.run(`sessionStorage.setItem(sessionStorage.key(0), 'removed'); document.dispatchEvent(new Event('visibilitychange'))`)
	b.shows("#login .error", "auth token is not in the node")
	assert.True(t, ask[bool](b, `document.querySelector('#job .details').hidden && !document.querySelector('#jobs tbody tr')`),
		"the next user would see this user's jobs")
}
