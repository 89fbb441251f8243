package display

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	_ "github.com/lockd-io/lockd/test/kit/isolate"
)

func TestWaiterForManualHold(t *testing.T) {
	owner := admin.NotedOwner(admin.OwnerPrefix+"1f", "anna", "freeze")
	waiter := OfWaiter(&api.WaiterView{Owner: owner})
	assert.Equal(t, "anna", Holder(waiter))
	assert.Equal(t, "freeze", Detail(waiter))
	assert.Equal(t, "(no session)", Holder(OfChange(&api.Change{Owner: owner, ByValue: true})), "a Redis key's value")
}
