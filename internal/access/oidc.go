package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/retry"
)

const (
	// issuerTimeout limits a request to the provider.
	issuerTimeout = 10 * time.Second
	// fetchEvery is the shortest time between two fetches of a document. Each token with an unknown
	// signature causes one, and strangers can send those.
	fetchEvery = time.Second
	// nameBytesMax is the limit of the claim sub: OpenID Connect Core, section 2.
	nameBytesMax = 255
)

var errIssuer = msg.Errorf(msg.CodeUnavailable, "the server cannot reach its OpenID Connect provider: see its log")

// rule gives a grant for a value of the role claim.
type rule struct {
	value string
	grant Grant
}

// parseRules parses VALUE=ROLE and VALUE=ROLE:LIMIT,LIMIT.
func parseRules(texts []string) (rules []rule, err error) {
	if len(texts) == 0 {
		texts = []string{"operate=operate", "call=call", "worker=worker"}
	}
	for _, text := range texts {
		at := strings.LastIndex(text, "=") // the names of groups in LDAP have others
		if at < 1 {
			return nil, fmt.Errorf("--oidc-grant is %q, want VALUE=ROLE, such as admins=operate", text)
		}
		role, limits, limited := strings.Cut(text[at+1:], ":")
		grant := Grant{Role: Role(role)}
		if limited {
			grant.setLimits(limits)
		}
		if err := grant.Validate(); err != nil {
			return nil, fmt.Errorf("--oidc-grant %s: %w", text, err)
		}
		rules = append(rules, rule{text[:at], grant})
	}
	return rules, nil
}

// setLimits sets the limits of a rule. A prefix ends with a wildcard, because a server that knows no
// prefixes then rejects the rule. Validate rejects a second prefix as a limit with a wildcard.
func (g *Grant) setLimits(list string) {
	for limit := range strings.SplitSeq(list, ",") {
		if prefix, ok := strings.CutPrefix(limit, prefixLimit); ok && g.Prefix == "" && len(prefix) > 1 && strings.HasSuffix(prefix, "*") {
			g.Prefix = strings.TrimSuffix(prefix, "*")
		} else {
			g.Only = append(g.Only, limit)
		}
	}
}

// Issuer is an OpenID Connect provider. It is discovered with the first token, so a server starts
// while the provider is down. It is safe for concurrent use.
type Issuer struct {
	config Config
	rules  []rule
	logger *slog.Logger

	mu       sync.Mutex
	provider *oidc.Provider
	verifier *oidc.IDTokenVerifier
	failed   time.Time // of the last discovery
}

func newIssuer(c Config, logger *slog.Logger) *Issuer {
	if c.OIDCIssuer == "" {
		return nil
	}
	rules, _ := parseRules(c.OIDCGrants) // Validate has checked them
	return &Issuer{config: c, rules: rules, logger: logger}
}

// discover reports whether provider and verifier are set. They do not change afterwards.
func (i *Issuer) discover() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.provider != nil || time.Since(i.failed) < fetchEvery {
		return i.provider != nil
	}
	provider, err := oidc.NewProvider(i.withClient(context.Background()), i.config.OIDCIssuer)
	if err != nil {
		i.failed = time.Now()
		i.logger.Error("OpenID Connect discovery failed", "issuer", i.config.OIDCIssuer, "error", err)
		return false
	}
	i.provider = provider
	i.verifier = provider.VerifierContext(i.withClient(context.Background()), &oidc.Config{ClientID: i.config.OIDCAudience})
	return true
}

func (i *Issuer) withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: issuerTimeout, Transport: &pacer{config: &i.config}})
}

// pacer sends at most one request in fetchEvery, and only to safe URLs.
type pacer struct {
	config *Config
	mu     sync.Mutex
	next   time.Time
}

// RoundTrip implements http.RoundTripper.
func (p *pacer) RoundTrip(r *http.Request) (*http.Response, error) {
	if !p.config.isSafe(r.URL) {
		return nil, errors.New("the provider names a URL without https")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	retry.Sleep(r.Context(), time.Until(p.next))
	p.next = time.Now().Add(fetchEvery)
	r = r.Clone(r.Context())
	r.Close = true // requests are rare
	return http.DefaultTransport.RoundTrip(r)
}

func (i *Issuer) identify(ctx context.Context, text string) (*Caller, *msg.Error) {
	if !i.discover() {
		return nil, errIssuer
	}
	var claims map[string]any
	token, err := i.verifier.Verify(ctx, text)
	if err == nil {
		err = token.Claims(&claims)
	}
	if err != nil && strings.HasPrefix(err.Error(), "failed to verify signature: fetching keys") { // the library has no type for it
		i.logger.Error("the keys of the OpenID Connect provider were not fetched", "error", err)
		return nil, errIssuer
	}
	if err != nil {
		return nil, msg.Errorf(msg.CodeUnauthenticated, "invalid token: %.200v", err)
	}
	nameClaim := cmp.Or(i.config.OIDCNameClaim, "sub")
	name, _ := claim(claims, nameClaim).(string)
	if name == "" || len(name) > nameBytesMax || nameClaim == "email" && claims["email_verified"] != true {
		return nil, msg.Errorf(msg.CodeUnauthenticated, "invalid token: the claim %s is missing, too long or not verified", nameClaim)
	}
	return &Caller{loginOIDC + ":" + name, i.grantOf(claims), loginOIDC, token.Expiry}, nil
}

// grantOf returns the grant of the first rule that matches, or no role.
func (i *Issuer) grantOf(claims map[string]any) Grant {
	name := cmp.Or(i.config.OIDCRoleClaim, "roles")
	var values []any
	switch value := claim(claims, name).(type) {
	case []any:
		values = value
	case string:
		if values = []any{value}; name == "scope" || name == "scp" { // lists with spaces: RFC 8693, section 4.2
			for word := range strings.FieldsSeq(value) {
				values = append(values, word)
			}
		}
	}
	for _, r := range i.rules {
		if slices.Contains(values, any(r.value)) {
			return r.grant
		}
	}
	return Grant{}
}

// claim returns the claim with a name or, if there is none, with a path such as realm_access.roles.
func claim(claims map[string]any, name string) any {
	first, rest, _ := strings.Cut(name, ".")
	if inner, ok := claims[first].(map[string]any); ok && claims[name] == nil {
		return claim(inner, rest)
	}
	return claims[name]
}
