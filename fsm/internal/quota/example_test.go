package quota_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A client's quota shrinks as other clients use more, but a greedy one cannot lock it out.
func Example() {
	table := quota.New()
	table.Add(table.Identify("greedy"), quota.Jobs, quota.Share(0, quota.JobsMax))

	excess, ok := table.Check(table.Identify("greedy"), quota.Jobs, 1)
	fmt.Println("greedy:", ok, "with a quota of", excess.Allowed)
	excess, ok = table.Check(table.Identify("modest"), quota.Jobs, 1)
	fmt.Println("modest:", ok, "with a quota of", excess.Allowed)
	// Output:
	// greedy: false with a quota of 1008
	// modest: true with a quota of 252
}
