//go:build external

package dashboard

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// startWithPolicy starts a node whose policy gives app's auth token the prefix app/, and ends with
// more. It holds app/1, and returns that auth token.
func startWithPolicy(t *testing.T, more string) (c *testCluster, secret string) {
	dir, program := t.TempDir(), servers.Program(t)
	token := filepath.Join(dir, "token")
	out, err := exec.Command(program, "auth-token", token).Output()
	if err != nil {
		t.Fatal(err)
	}
	policy := filepath.Join(dir, "policy.yaml")
	text := fmt.Sprintf("identities:\n  - name: app\n    auth-tokens: [%s]\n    "+
		"rules: [{prefix: app/, rights: [acquire]}]\n",
		strings.Fields(string(out))[1])
	if err := os.WriteFile(policy, []byte(text+more), 0o600); err != nil {
		t.Fatal(err)
	}
	c = start(t, 1, "--policy", policy)
	c.parameters = "?auth-token-file=" + token
	c.hold(c.client("worker"), "app/1")
	file, err := os.ReadFile(token)
	if err != nil {
		t.Fatal(err)
	}
	return c, strings.TrimSpace(string(file))
}

// Under a policy, the page asks for an auth token, keeps it in this tab, and shows what the auth
// token can read.
func TestLogin(t *testing.T) {
	c, secret := startWithPolicy(t, "")
	b := open(t)
	b.visit(c.url() + "/ui")
	for _, try := range []string{"wrong", secret} {
		b.until("the question for an auth token", `document.querySelector('#login').open`)
		b.do(chromedp.SendKeys(chromedp.CSS("#auth-token"), try+"\r"))
		if try == "wrong" {
			b.until("the refusal",
				`document.querySelector('#login .error').textContent.includes('auth token is not in the node')`)
		}
	}
	b.until("the lock", `document.querySelector('#locks tbody').innerText.includes('app/1')`)
	if ask[bool](b, `[...document.querySelectorAll('#nodes button')].some((button) => !button.hidden)`) {
		t.Error("the page offers what the auth token does not allow")
	}
	if ask[bool](b, fmt.Sprintf(`location.href.includes(%q) || document.cookie !== '' || localStorage.length > 0`,
		secret)) {
		t.Error("the auth token is where it should not be")
	}
	b.said() // discard the earlier rejections
	b.click(`#logout`)
	b.until("the question again", `document.querySelector('#login').open && sessionStorage.length === 0`)
}

// Where anyone may read something, the node demands no login. The page offers one, and does not
// claim that what it cannot see does not exist.
func TestFilteredView(t *testing.T) {
	c, secret := startWithPolicy(t, "anyone: [{prefix: public/, rights: [read]}]\n")
	b := open(t)
	b.visit(c.url() + "/ui")
	b.shows("#filtered", "that an anonymous viewer may read")
	for _, section := range []string{"#locks", "#sessions", "#waits"} {
		b.shows(section, "Nothing that an anonymous viewer may read")
	}
	b.click("#to-jobs")
	b.shows("#jobs", "Nothing that an anonymous viewer may read")

	b.click("#to-login")
	b.do(chromedp.SendKeys(chromedp.CSS("#auth-token"), "wrong\r"))
	b.shows("#login .error", "auth token is not in the node")
	b.click("#login .no")
	b.shows("#filtered", "that an anonymous viewer may read")

	b.click("#to-login")
	b.do(chromedp.SendKeys(chromedp.CSS("#auth-token"), secret+"\r"))
	b.shows("#filtered", "that app may read")
	b.shows("#jobs", "Nothing that app may read")
	b.shows("#logout", "Log out")
}

// Without a policy, an auth token means nothing, and nothing is hidden.
func TestNoLoginWithoutPolicy(t *testing.T) {
	b := open(t)
	b.visit(start(t, 1).url() + "/ui#jobs")
	b.until("the empty list", `document.querySelector('#jobs').innerText.includes('No jobs.')`)
	if !ask[bool](b, `document.querySelector('#to-login').hidden && document.querySelector('#filtered').hidden`) {
		t.Error("the page offers a login, or says that it is filtered")
	}
}
