package translate

import (
	"context"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Resumer sends a request that resumes an invocation of a service, after it has moved the invocation to a deployment.
// With dry it only returns the refusal.
type Resumer func(ctx context.Context, resume msg.Request, deployment string, dry bool) *msg.Error

// ResumeOn is Exchange for a Resume request with a deployment.
func ResumeOn(ctx context.Context, resume Resumer, p *Parsed, now func() time.Time, deployment string) *msg.Error {
	request, err := p.translate(now)
	if err != nil {
		return err
	}
	return resume(ctx, *request, deployment, false)
}
