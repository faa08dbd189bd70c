package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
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
	FeedPrefix  = "feed:"
	EventPrefix = "event:"
	ViewPrefix  = "view:"
	Metrics     = "server:metrics"
)

// prefixLimit begins the prefix in the list of limits of an --oidc-grant.
const prefixLimit = "prefix:"

// Grant is a role with its limits.
type Grant struct {
	Role Role `json:"role"`
	// Only has subjects, each alone or as SUBJECT/HANDLER. Nil means all.
	Only []string `json:"only,omitempty"`
	// Prefix is the beginning of all keys and ids that requests may name. It is a member of its own,
	// because a server that does not know it then rejects the tokens file.
	Prefix string `json:"prefix,omitempty"`
}

func (g Grant) equal(other Grant) bool {
	return g.Role == other.Role && g.Prefix == other.Prefix && slices.Equal(g.Only, other.Only)
}

// Covers reports whether a key has the prefix of the grant.
func (g Grant) Covers(key string) bool { return strings.HasPrefix(key, g.Prefix) }

// HasWhole reports whether the limits of the grant leave all requests of its role for a subject.
func (g Grant) HasWhole(subject string) bool {
	return g.Only == nil || slices.Contains(g.Only, subject)
}

// Validate returns an error if the role or a limit is invalid.
func (g Grant) Validate() error {
	switch {
	case g.Role != Call && g.Role != Operate && g.Role != Worker:
		return fmt.Errorf("the role is %q, want call, operate or worker", g.Role)
	case g.Role == Worker && (g.Only != nil || g.Prefix != ""):
		return errors.New("the role worker cannot have limits: a session reaches all kinds through topics")
	case strings.Contains(g.Prefix, "*") || !utf8.ValidString(g.Prefix):
		return fmt.Errorf("the prefix is %q, want the beginning of keys in UTF-8, without wildcards", g.Prefix)
	}
	for _, limit := range g.Only {
		if strings.HasPrefix(limit, prefixLimit) {
			return fmt.Errorf("the limit is %q, want --prefix, or in an --oidc-grant one such as prefix:acme/*", limit)
		}
		parts := strings.Split(limit, "/")
		if len(parts) > 2 || slices.Contains(parts, "") || strings.ContainsAny(limit, "*, ") {
			return fmt.Errorf("the limit is %q, want KIND or KIND/HANDLER, without wildcards", limit)
		}
		if len(parts) > 1 && strings.HasPrefix(limit, ViewPrefix) {
			return fmt.Errorf("the limit is %q, want the name of a view alone: --prefix limits its groups", limit)
		}
		if len(parts) > 1 && strings.HasPrefix(limit, FeedPrefix) && parts[1] != "read" && parts[1] != "append" && parts[1] != "endpoints" {
			return fmt.Errorf("the limit is %q, want NAME, NAME/read, NAME/append or NAME/endpoints: --prefix limits the keys", limit)
		}
		if g.Prefix != "" && (limit == Metrics || strings.HasPrefix(limit, TopicPrefix)) {
			return fmt.Errorf("%s has no keys, so a prefix cannot limit it: use a second token", limit)
		}
	}
	return nil
}

// Need describes the right that a request needs.
type Need struct {
	Role    Role   // default Operate
	Subject string // a kind, or one of the subjects above; empty: the caller must have no limits
	Handler string // empty: the caller must have the whole subject
	Part    string // a limit that names it is enough, too, in place of Handler; may be empty
	Key     string // the key, or the beginning of all keys, in the request; empty: the caller must have no prefix

	KeysInBody bool // replaces Key: the handler of the port compares the keys with the caller's prefix
	Grantable  bool // the role call is enough, if a limit names Subject and Handler
	Named      bool // a prefix is not enough: a limit must name Subject, because the answer has other keys than Key
	Literal    bool // Subject and Handler follow from the request alone, so a refusal may name them

	// Resolve returns the present name of a subject's handler, so that a limit covers all of its names. It may be nil.
	Resolve func(subject, handler string) string

	// Owner replaces Subject and Key. It reports whether the object of the request belongs to a caller.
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
	case c.Role != role && c.Role != Operate && n.Grantable && !slices.Contains(c.Only, n.Subject+"/"+n.Handler):
		return fmt.Errorf("%s has the role %s: this request needs the role %s, or the limit %s/%s", c.Name, c.Role, role, n.Subject, n.Handler)
	case c.Role != role && c.Role != Operate && !n.Grantable:
		return fmt.Errorf("%s has the role %s: this request needs the role %s", c.Name, c.Role, role)
	case c.Only == nil && c.Prefix == "", n.Owner != nil && n.Owner(c.Name):
		return nil
	case n.Named && c.Only == nil:
		return fmt.Errorf("%s is limited to a prefix of keys: this request needs the limit %s, too", c.Name, n.Subject)
	case !n.KeysInBody && !c.Covers(n.Key):
		return c.PrefixError()
	case c.Only == nil, slices.ContainsFunc(c.Only, n.isWithin):
		return nil
	}
	return fmt.Errorf("%s is limited to %s: this request needs %s", c.Name, strings.Join(c.Only, ", "), n.missingLimit())
}

// missingLimit names the narrowest limit that allows a request, if that tells the caller nothing about the program.
func (n Need) missingLimit() string {
	switch {
	case !n.Literal || n.Subject == "":
		return "more"
	case n.Handler == "":
		return fmt.Sprintf("the limit %.300q", n.Subject)
	}
	return fmt.Sprintf("the limit %.300q", n.Subject+"/"+n.Handler)
}

// PrefixError returns the reason for refusing a request that is not within the caller's prefix.
func (c *Caller) PrefixError() error {
	return fmt.Errorf("%s is limited to keys that begin with %q: the request must name only such keys or ids, and a list this prefix", c.Name, c.Prefix)
}

func (n Need) isWithin(limit string) bool {
	subject, handler, hasHandler := strings.Cut(limit, "/")
	return subject == n.Subject && (!hasHandler || n.isHandler(handler) || n.Part != "" && handler == n.Part)
}

func (n Need) isHandler(name string) bool {
	return name == n.Handler || n.Resolve != nil && n.Resolve(n.Subject, name) == n.Resolve(n.Subject, n.Handler)
}

type exchangeKey struct{}

// CallerFrom returns the caller in the context of a request, or nil if it needed no login.
func CallerFrom(ctx context.Context) *Caller {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		return x.caller
	}
	return nil
}
