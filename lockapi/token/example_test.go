package token_test

import (
	"fmt"

	"github.com/lockd-io/lockd/lockapi/token"
)

func ExampleToken_String() {
	fmt.Println("Lockd-Token: " + token.Token(813801922151000).String())
	// Output: Lockd-Token: 813801922151000
}
