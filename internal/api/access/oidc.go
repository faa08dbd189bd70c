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
	"github.com/go-jose/go-jose/v4"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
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
	keys     *keySet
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

// discover reports whether provider, keys and verifier are set. They do not change afterwards.
func (i *Issuer) discover() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.provider != nil || time.Since(i.failed) < fetchEvery {
		return i.provider != nil
	}
	provider, err := oidc.NewProvider(i.withClient(context.Background()), i.config.OIDCIssuer)
	var signing struct {
		Keys       string   `json:"jwks_uri"`
		Algorithms []string `json:"id_token_signing_alg_values_supported"`
	}
	if err == nil {
		err = provider.Claims(&signing)
	}
	if err != nil {
		i.failed = time.Now()
		i.logger.Error("OpenID Connect discovery failed", "issuer", i.config.OIDCIssuer, "error", err)
		return false
	}
	usable := slices.DeleteFunc(signing.Algorithms, func(name string) bool { return !slices.Contains(algorithms, jose.SignatureAlgorithm(name)) })
	i.provider, i.keys = provider, &keySet{url: signing.Keys, client: i.newClient(), logger: i.logger}
	i.verifier = oidc.NewVerifier(i.config.OIDCIssuer, i.keys, &oidc.Config{ClientID: i.config.OIDCAudience, SupportedSigningAlgs: usable})
	return true
}

func (i *Issuer) withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, i.newClient())
}

func (i *Issuer) newClient() *http.Client {
	return &http.Client{Timeout: issuerTimeout, Transport: &pacer{config: &i.config}}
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
	if err != nil && err.Error() == "failed to verify signature: "+errNoKeys.Error() { // the library does not wrap it
		return nil, errIssuer
	}
	if _, isExpired := errors.AsType[*oidc.TokenExpiredError](err); isExpired {
		return nil, errExpired
	}
	if err != nil {
		return nil, msg.Errorf(msg.CodeUnauthenticated, "invalid token: %.200v", err)
	}
	name, refused := i.nameOf(claims)
	if refused != nil {
		return nil, refused
	}
	roleClaim := i.config.roleClaim()
	if elsewhere, _ := claims["_claim_names"].(map[string]any); elsewhere[roleClaim] != nil && claims[roleClaim] == nil { // OpenID Connect Core, section 5.6.2
		return nil, msg.Errorf(msg.CodeDenied, "the token has only a reference in place of the claim %s: let the provider send fewer values, or use roles", roleClaim)
	}
	return &Caller{loginOIDC + ":" + name, i.grantOf(claims, roleClaim), loginOIDC, token.Expiry}, nil
}

// nameOf returns the name of a caller. An email address must be verified, because some providers let users
// choose any. Entra ID says so in xms_edov, and some providers write truth as a text.
func (i *Issuer) nameOf(claims map[string]any) (string, *msg.Error) {
	nameClaim := cmp.Or(i.config.OIDCNameClaim, "sub")
	name, _ := claim(claims, nameClaim).(string)
	if name == "" || len(name) > nameBytesMax {
		return "", msg.Errorf(msg.CodeUnauthenticated, "invalid token: the claim %s is missing or too long", nameClaim)
	}
	verified, stated := claims["email_verified"]
	if !stated {
		verified = claims["xms_edov"]
	}
	if nameClaim == "email" && verified != true && verified != "true" {
		return "", msg.Errorf(msg.CodeUnauthenticated,
			"invalid token: the claim email is not verified: let the provider send email_verified or xms_edov, or use another --oidc-name-claim")
	}
	return name, nil
}

// grantOf returns the grant of the first rule that matches, or no role.
func (i *Issuer) grantOf(claims map[string]any, name string) Grant {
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
// The names in a path may have dots.
func claim(claims map[string]any, name string) any {
	found := claims[name]
	for at := 0; found == nil && at < len(name); at++ {
		if name[at] == '.' {
			inner, _ := claims[name[:at]].(map[string]any)
			if inner != nil {
				found = claim(inner, name[at+1:])
			}
		}
	}
	return found
}
