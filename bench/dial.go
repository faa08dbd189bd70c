package bench

import (
	"context"
	"math/rand/v2"

	"github.com/holdfast-io/holdfast"
)

// newDialCaller returns a caller of update whose client connects over loopback. All callers share the
// client, whose connection ends with the server.
func newDialCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	if e.dialed == nil {
		e.dialed = holdfast.Dial(e.base)
	}
	c := e.dialed.With(ctx)
	return func() error {
		_, err := add.Call(c, e.keys[random.IntN(len(e.keys))], 1)
		return err
	}
}
