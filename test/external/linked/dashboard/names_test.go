//go:build external

package dashboard

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
)

// brokenWords lists the words of ordinary length that span two lines.
const brokenWords = `(() => {
	const broken = [];
	const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
	while (texts.nextNode()) {
		for (const word of texts.currentNode.data.matchAll(/\b\w{2,15}\b/g)) {
			const range = new Range();
			range.setStart(texts.currentNode, word.index);
			range.setEnd(texts.currentNode, word.index + word[0].length);
			if (new Set([...range.getClientRects()].map((r) => r.top)).size > 1) broken.push(word[0]);
		}
	}
	return broken;
})()`

func TestNamesBreakBetweenWords(t *testing.T) {
	c := start(t, 1)
	client := c.client("billing-worker-7d9f8b6c5-x2k4q.production.example.com/2101/reconcile")
	for _, name := range []string{"billing/leader", "db/migrations", "tenants/" + strings.Repeat("0f", 200)} {
		c.hold(client, name)
	}
	b := open(t)
	b.visit(c.url() + "/ui#lock=db/migrations")
	b.until("the session", `document.querySelectorAll('#sessions a').length === 3`)
	for _, width := range []int64{390, 1280, 1920} {
		b.look(width, "light")
		if broken := ask[[]string](b, brokenWords); len(broken) > 0 {
			t.Errorf("%d pixels: %q are broken", width, broken)
		}
		const tooWide = `[...document.querySelectorAll('section')].filter((s) => s.scrollWidth > s.clientWidth)`
		if ids := ask[[]string](b, tooWide+`.map((s) => s.id)`); len(ids) > 0 {
			t.Errorf("%d pixels: %q overflow", width, ids)
		}
	}
}

// A holder of any protocol has one name in ls, top and the dashboard, even after its hold.
func TestOneName(t *testing.T) {
	c := start(t, 1)
	lockd := func(args ...string) string {
		out, err := exec.Command(servers.Program(t), append(args, "--endpoints", c.endpoints[0])...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: got %v: %s; want no error", args, err, out)
		}
		return strings.Join(strings.Fields(string(out)), " ")
	}
	post := func(path, body string) {
		response, err := http.Post(c.url()+path, "application/json", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}
	_, err := c.client("web").Mutex("go").WithReentrantOwner("for ben: release").Acquire(t.Context())
	require.NoError(t, err)
	post("/v3/lease/grant", `{"ID": 255, "TTL": 3600}`)
	post("/v3/lock/lock", fmt.Sprintf(`{"lease": 255, "name": %q}`, base64.StdEncoding.EncodeToString([]byte("etcd"))))
	redis, err := net.Dial("tcp", c.endpoints[0])
	require.NoError(t, err)
	defer redis.Close()
	fmt.Fprint(redis, "*4\r\n$3\r\nSET\r\n$5\r\nredis\r\n$4\r\n5f0c\r\n$2\r\nNX\r\n")
	_, err = bufio.NewReader(redis).ReadString('\n')
	require.NoError(t, err)

	b := open(t)
	lists := []string{lockd("ls"), lockd("top")}
	for lock, name := range map[string]string{
		"go": "web for ben", "etcd": "etcd client, lease ff", "redis": "127.0.0.1 (no session)",
	} {
		for _, list := range lists {
			if !strings.Contains(list, lock+" "+name) {
				t.Errorf("%q is not in %s", name, list)
			}
		}
		b.visit(c.url() + "/ui#lock=" + lock)
		b.until("the holder", fmt.Sprintf(`document.querySelector('#lock tbody span').textContent === %q`, name))
		post("/v1/locks/"+lock+"/revoke", "{}")
		b.until("the former holder",
			fmt.Sprintf(`document.querySelector('.lanes .cut').closest('svg').previousSibling.textContent === %q`, name))
	}
}
