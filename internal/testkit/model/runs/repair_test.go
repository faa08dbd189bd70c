//go:build integration

package runs

import (
	"context"
	"errors"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family whose operator repairs a payroll.

var transfer = holdfast.NewActivity[request, string]("transfer")

func (p *program) repairParts() holdfast.Parts {
	if p.root.Op != script.Repairs {
		return nil
	}
	return holdfast.Parts{transfer.Handle(func(ctx context.Context, r request) (string, error) {
		return holdfast.AttemptFrom(ctx).ID, errorOf(p.attempt(ctx, r))
	}, holdfast.AtMostOnce())}
}

// wire notes the charge whose success the run has seen. An operator may repeat one whose outcome is unknown.
func (s *strand) wire(ctx flow, n *script.Node) error {
	if s.root.Has("refunds") {
		ctx.OnFailure(func(ctx flow) error { return errorOf(work.Call(ctx, refundOf(n))) })
	}
	id, err := transfer.Call(ctx, chargeOf(n))
	if err == nil {
		s.partner.note(record{request: chargeOf(n), event: succeeded, id: id})
	}
	return err
}

// bill charges with the attempt's ID, and gets no response until the partner is mended.
func (s *strand) bill(ctx flow, n *script.Node) error {
	r := chargeOf(n)
	r.Manner = hangsUp
	if n.Has("denied") {
		r.Manner = expires
	}
	options := []holdfast.ActivityOption{holdfast.Retry{Attempts: 2}}
	if n.Has("local") {
		options = append(options, holdfast.Local())
	}
	return errorOf(work.Call(ctx, r, options...))
}

// batch awaits all its members even after an error, so that steps can succeed after the failed one.
func (s *strand) batch(ctx flow, n *script.Node) (err error) {
	var futures []future
	for _, member := range n.Body {
		futures = append(futures, s.begin(ctx, member))
	}
	for _, f := range futures {
		err = errors.Join(err, errorOf(f.Await(ctx)))
	}
	return err
}
