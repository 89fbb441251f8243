package fleet

import (
	"fmt"
	"testing"
)

func TestPrintedConfigOmitsKeys(t *testing.T) {
	c := Config{Peers: "billing:7600", Key: []byte(testKey), OtherKeys: [][]byte{[]byte(testKey)}}
	public := Config{Peers: c.Peers}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x"} {
		want := fmt.Sprintf(verb, public)
		for _, printed := range []any{c, &c} {
			if got := fmt.Sprintf(verb, printed); got != want {
				t.Errorf("%s: %s, want %s", verb, got, want)
			}
		}
	}
}
