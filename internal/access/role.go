package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Role is a set of rights.
type Role string

// The roles.
const (
	Call    Role = "call"    // call handlers, start workflows and read state
	Worker  Role = "worker"  // open sessions
	Operate Role = "operate" // do everything
)

// Subjects other than kinds. The name of a kind has no colon.
const (
	TopicPrefix = "topic:"
	EventPrefix = "event:"
	Metrics     = "server:metrics"
)

// Grant is a role with its limits.
type Grant struct {
	Role Role `json:"role"`
	// Only has subjects, each alone or as SUBJECT/HANDLER. Nil means all.
	Only []string `json:"only,omitempty"`
}

// Validate returns an error if the role or a limit is invalid.
func (g Grant) Validate() error {
	switch {
	case g.Role != Call && g.Role != Operate && g.Role != Worker:
		return fmt.Errorf("the role is %q, want call, operate or worker", g.Role)
	case g.Role == Worker && g.Only != nil:
		return errors.New("the role worker cannot have limits: a session reaches all kinds through topics")
	}
	for _, limit := range g.Only {
		parts := strings.Split(limit, "/")
		if len(parts) > 2 || slices.Contains(parts, "") || strings.ContainsAny(limit, "*, ") {
			return fmt.Errorf("the limit is %q, want KIND or KIND/HANDLER, without wildcards", limit)
		}
	}
	return nil
}

// Need describes the right that a request needs.
type Need struct {
	Role    Role   // default Operate
	Subject string // a kind, or one of the subjects above; empty: the caller must have no limits
	Handler string // empty: the caller must have the whole subject

	// Owner replaces Subject. It reports whether the object of the request belongs to a caller.
	Owner func(name string) bool

	Public  bool // no login is needed
	Anyone  bool // each login is enough
	Audited bool // the audit log has the request, although it only reads
}

// Caller is the sender of a request. It must not be modified.
type Caller struct {
	Name string
	Grant
	Login   string    // token, certificate or oidc
	expires time.Time // zero: never
}

func (c *Caller) isExpired() bool { return !c.expires.IsZero() && !time.Now().Before(c.expires) }

// check returns the reason why the caller must not make a request, or nil.
func (c *Caller) check(n Need) error {
	switch role := cmp.Or(n.Role, Operate); {
	case c.Role == "":
		return fmt.Errorf("%s has no role: no value of the token's claim matches --oidc-grant", c.Name)
	case n.Anyone:
		return nil
	case c.Role != role && c.Role != Operate:
		return fmt.Errorf("%s has the role %s: this request needs the role %s", c.Name, c.Role, role)
	case c.Only == nil, n.Owner != nil && n.Owner(c.Name), slices.ContainsFunc(c.Only, n.isWithin):
		return nil
	}
	return fmt.Errorf("%s is limited to %s: this request needs more", c.Name, strings.Join(c.Only, ", "))
}

func (n Need) isWithin(limit string) bool {
	subject, handler, hasHandler := strings.Cut(limit, "/")
	return subject == n.Subject && (!hasHandler || handler == n.Handler)
}

type callerKey struct{}

// CallerFrom returns the caller in the context of a request, or nil if it needed no login.
func CallerFrom(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}
