//go:build external && long

package dashboard

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

var pictures = flag.String("pictures", "../../../../bin", "the directory for the pictures")

// TestPictures takes screenshots of a small shop. It runs for five minutes first, to fill the graphs.
// docs/operate/dashboard.md has lock-light-1280.png.
//
//	go test -C test/external/linked/dashboard -tags external,long -run TestPictures
func TestPictures(t *testing.T) {
	c := start(t, 3)
	openShop(c)
	t.Log(c.url() + "/ui")
	time.Sleep(220 * time.Second)
	for i, host := range []string{"ci-1/812", "ci-2/377", "ci-3/940", "ci-4/165"} {
		go visitOften(t.Context(), c.client(host+"/deploy"), "deploy/web", time.Duration(7+i)*time.Second, 18*time.Second)
	}
	c.collide(c.client("erp-1/77/stock"), c.client("erp-2/79/prices"), "stock/table", "prices/table")
	time.Sleep(90 * time.Second)
	b := open(t)
	for _, of := range []struct{ name, hash string }{{"lock", "#lock=deploy%2Fweb"}, {"overview", ""}} {
		b.visit(c.url() + "/ui" + of.hash)
		time.Sleep(15 * time.Second) // rates are averages over about ten seconds
		for _, width := range []int64{1280, 1920, 390} {
			for _, scheme := range []string{"light", "dark"} {
				b.look(width, scheme)
				b.save(fmt.Sprintf("%s-%s-%d", of.name, scheme, width))
			}
		}
	}
	for _, complaint := range b.said() {
		t.Error(complaint)
	}
}

func (b *browser) save(name string) {
	picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	require.NoError(b.t, err)
	require.NoError(b.t, writeSmall(filepath.Join(*pictures, name+".png"), picture))
}

// openShop starts some traffic, and an election with a standby.
func openShop(c *testCluster) {
	for i, name := range []string{"orders/eu", "orders/us", "stock/berlin", "stock/oslo", "search/index", "mail"} {
		for k := range 3 {
			client := c.client(fmt.Sprintf("web-%d/%d/shop", k+1, 2100+i))
			hold := time.Duration(30+i*i*25) * time.Millisecond
			go visitOften(c.t.Context(), client, name, hold, 3*hold)
		}
	}
	c.hold(c.client("pay-1/412/billing"), "billing/leader")
	c.wait(c.client("pay-2/388/billing"), "billing/leader")
}

// visitOften holds a lock and pauses in turn, for about the given times. The demand comes in waves.
func visitOften(ctx context.Context, client *lockapi.Client, name string, hold, pause time.Duration) {
	for began := time.Now(); ctx.Err() == nil; {
		wave := 1 + 0.7*math.Cos(time.Since(began).Seconds()/20)
		time.Sleep(rand.N(time.Duration(2 * wave * float64(pause))))
		patience, cancel := context.WithTimeout(ctx, 2*hold)
		if grant, err := client.Mutex(name).Acquire(patience); err == nil {
			time.Sleep(hold/2 + rand.N(hold))
			_ = grant.Release(ctx)
		}
		cancel()
	}
}
