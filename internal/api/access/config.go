package access

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/url"

	"github.com/holdfast-io/holdfast/internal/base/login"
)

// Config configures a Guard. The zero value is valid. Package server documents the fields.
type Config struct {
	TLSCert, TLSKey      string
	TLSClientCA          string
	Tokens               string
	OIDCIssuer           string
	OIDCAudience         string
	OIDCGrants           []string
	OIDCRoleClaim        string
	OIDCNameClaim        string
	OIDCClientSecretFile string
	AuditLog             string
	Insecure             bool
}

// Register adds the flags to a set.
func (c *Config) Register(set *flag.FlagSet) {
	set.StringVar(&c.TLSCert, "tls-cert", "", "`file` with the certificate chain for TLS, in PEM; read again when it changes")
	set.StringVar(&c.TLSKey, "tls-key", "", "`file` with the key of --tls-cert")
	set.StringVar(&c.TLSClientCA, "tls-client-ca", "", "`file` with the CA certificates for client certificates; their roles come from --tokens")
	set.StringVar(&c.Tokens, "tokens", "", "token `file`, written by holdfast token add; requests must then be authenticated")
	set.StringVar(&c.OIDCIssuer, "oidc-issuer", "", "`URL` of an OpenID Connect provider whose tokens are accepted")
	set.StringVar(&c.OIDCAudience, "oidc-audience", "", "`audience` of those tokens, usually the client id")
	set.Func("oidc-grant", "`VALUE=ROLE` gives a role for a value of the role claim, as in admins=operate; may be repeated (default: values are roles)",
		func(text string) error {
			c.OIDCGrants = append(c.OIDCGrants, text)
			return nil
		})
	set.StringVar(&c.OIDCRoleClaim, "oidc-role-claim", "", "`claim` that determines the role, such as groups (default roles)")
	set.StringVar(&c.OIDCNameClaim, "oidc-name-claim", "", "`claim` with the caller's name, such as email (default sub)")
	set.StringVar(&c.OIDCClientSecretFile, "oidc-client-secret-file", "", "`file` with the client secret for logins to the console, if the provider wants one")
	set.StringVar(&c.AuditLog, "audit-log", "", "`file` for the actions of operators and for refused requests (default the log)")
	set.BoolVar(&c.Insecure, "insecure", false, "allow ports beyond loopback without TLS or authentication, and proxies without authentication")
}

// HasLogin reports whether requests need a login.
func (c *Config) HasLogin() bool { return c.Tokens != "" || c.OIDCIssuer != "" }

func (c *Config) roleClaim() string { return cmp.Or(c.OIDCRoleClaim, "roles") }

// HasTLS reports whether ports use TLS.
func (c *Config) HasTLS() bool { return c.TLSCert != "" }

// Validate returns an error with all mistakes. It reads no file.
func (c *Config) Validate() error {
	var mistakes []error
	mistake := func(ok bool, format string, args ...any) {
		if !ok {
			mistakes = append(mistakes, fmt.Errorf(format, args...))
		}
	}
	mistake(c.HasTLS() == (c.TLSKey != ""), "--tls-cert and --tls-key need each other")
	mistake(c.TLSClientCA == "" || c.HasTLS() && c.Tokens != "", "--tls-client-ca needs --tls-cert, and --tokens for the roles of the certificates")
	mistake(c.OIDCIssuer == "" || c.OIDCAudience != "", "--oidc-issuer needs --oidc-audience: otherwise tokens for other services would be valid")
	mistake(c.OIDCIssuer != "" || c.OIDCAudience+c.OIDCRoleClaim+c.OIDCNameClaim+c.OIDCClientSecretFile == "" && len(c.OIDCGrants) == 0,
		"the flags for OpenID Connect need --oidc-issuer")
	if c.OIDCIssuer != "" {
		issuer, err := url.Parse(c.OIDCIssuer)
		mistake(err == nil && c.isSafe(issuer), "--oidc-issuer is %q, want a URL with https://", c.OIDCIssuer)
	}
	_, err := parseRules(c.OIDCGrants)
	return errors.Join(append(mistakes, err)...)
}

// isSafe reports whether keys may be fetched from a URL.
func (c *Config) isSafe(u *url.URL) bool {
	return u.Scheme == "https" || u.Scheme == "http" && (c.Insecure || login.IsLoopback(u.Host))
}
