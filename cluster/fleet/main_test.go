package fleet

import (
	"testing"

	"github.com/lockd-io/lockd/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }
