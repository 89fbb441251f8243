package fleet

import (
	"testing"

	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }
