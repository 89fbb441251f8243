package ticket

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const key = "000102030405060708090a0b0c0d0e0f"

func TestText(t *testing.T) {
	mutex := []api.LockSpec{backend.Exclusive("a")}
	for text, want := range map[string]Ticket{
		"lockd1.YQ.":     {Specs: mutex},
		"lockd2.7.x.YQ.": {Specs: mutex, Stage: 7},
		"lockd2.1.2of8.Yg.s.YQ.": {
			Specs: []api.LockSpec{backend.Permits("b", 2, 8), backend.Shared("a")}, Stage: 1,
		},
	} {
		want.Key = key
		assert.Equal(t, text+key, want.Text())
		got, err := Parse("\ufeff " + text + key + "\r\n")
		require.NoError(t, err)
		assert.Equal(t, want, *got)
	}
}

func TestLargestTicket(t *testing.T) {
	var specs []api.LockSpec
	for i := range api.SpecsMax + 1 {
		specs = append(specs, backend.Shared(strconv.Itoa(i)))
	}
	_, err := Parse(New(specs[1:]).Text())
	require.NoError(t, err)
	_, err = Parse(New(specs).Text())
	require.ErrorIs(t, err, backend.ErrInvalid)
}

func FuzzParse(f *testing.F) {
	f.Add("lockd1.YQ.")
	f.Add("lockd2.1.2of8.Yg.s.YQ.")
	f.Fuzz(func(t *testing.T, start string) {
		if got, err := Parse(start + key); err == nil {
			assert.True(t, strings.HasSuffix(start+key, got.Text()))
		} else {
			assert.NotContains(t, err.Error(), key)
		}
	})
}
