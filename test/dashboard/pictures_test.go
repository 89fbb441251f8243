//go:build pictures

package dashboard

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

var pictures = flag.String("pictures", "../../bin", "the directory for the pictures")

// TestPictures takes screenshots of a small shop: steady traffic, a nightly job with 50 waiters,
// and payments that wait for each other.
func TestPictures(t *testing.T) {
	c := start(t, 3)
	for i, name := range []string{"orders/eu", "orders/us", "orders/asia", "stock/berlin", "stock/oslo", "mail/digest",
		"search/index", "prices"} {
		for k := range 2 {
			c.work(c.client(fmt.Sprintf("web-%d/%d/shop", i%3+1, 2100+i*2+k)), name, time.Duration(5+i*i*6)*time.Millisecond)
		}
	}
	c.hold(c.client("batch-1/731/report"), "reports/nightly")
	for i := range 50 {
		c.wait(c.client(fmt.Sprintf("batch-%d/%d/report", i%5+1, 900+7*i)), "reports/nightly")
	}
	ledger, billing, refunds := c.client("pay-1/412/ledger"), c.client("pay-2/388/billing"), c.client("pay-2/390/refunds")
	c.hold(ledger, "accounts/7")
	c.hold(billing, "payments")
	c.hold(refunds, "refunds")
	c.wait(billing, "accounts/7")
	c.wait(refunds, "payments")
	for i := range 3 {
		c.wait(c.client(fmt.Sprintf("web-%d/%d/shop", i+1, 2200+i)), "refunds")
	}
	stock, prices := c.client("erp-1/77/stock"), c.client("erp-1/79/prices") // each waits for the other's lock
	c.hold(stock, "stock/table")
	c.hold(prices, "prices/table")
	c.wait(stock, "prices/table")
	c.wait(prices, "stock/table")
	b := open(t)
	b.look(1600, "light")
	b.visit(c.url() + "/ui")
	time.Sleep(11 * time.Second) // rates are averages over about ten seconds
	for _, scheme := range []string{"light", "dark"} {
		for _, width := range []int64{400, 1200, 1600} {
			for _, of := range []struct{ name, hash string }{{"overview", ""}, {"queue", "#lock=reports%2Fnightly"}} {
				name := fmt.Sprintf("%s-%s-%d", of.name, scheme, width)
				t.Run(name, func(t *testing.T) {
					b.look(width, scheme)
					b.visit(c.url() + "/ui" + of.hash)
					b.until("the graph", `document.querySelector('#waits svg') !== null`)
					time.Sleep(7 * time.Second) // the rows have been sorted
					picture, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
					if err == nil {
						err = writeSmall(filepath.Join(*pictures, name+".png"), picture)
					}
					if err != nil {
						t.Fatal(err)
					}
				})
			}
		}
	}
	for _, complaint := range b.said() {
		t.Error(complaint)
	}
}
