package resp

import (
	"fmt"
	"io"
	"testing"
)

// BenchmarkCycle measures acquire and release by many clients with one connection each.
func BenchmarkCycle(b *testing.B) {
	address := startServer(b, options{})
	b.SetParallelism(128)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		c := dial(b, address)
		key := fmt.Sprintf("key%p", c)
		release := "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"
		cycle := []struct{ command, answer string }{
			{encode([]string{"SET", key, "mine", "NX", "PX", "60000"}), "+OK\r\n"},
			{encode([]string{"EVAL", release, "1", key, "mine"}), ":1\r\n"},
		}
		for pb.Next() {
			for _, step := range cycle {
				if _, err := io.WriteString(c, step.command); err != nil {
					b.Error(err)
				}
				got := make([]byte, len(step.answer))
				if _, err := io.ReadFull(c, got); err != nil || string(got) != step.answer {
					b.Errorf("got %q, %v; want %q", got, err, step.answer)
				}
			}
		}
	})
}
