package access

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The values of Caller.Login.
const (
	loginToken       = "token"
	loginCertificate = "certificate"
	loginOIDC        = "oidc"
)

var (
	errNoLogin     = msg.Errorf(msg.CodeUnauthenticated, "this server needs a login: send a token as Authorization: Bearer")
	errUnknown     = msg.Errorf(msg.CodeUnauthenticated, "the token is unknown or was removed")
	errExpired     = msg.Errorf(msg.CodeUnauthenticated, "the login has expired")
	errCertificate = msg.Errorf(msg.CodeUnauthenticated, "the client certificate has expired or has no role: see holdfast token add --certificate")
	errChanged     = msg.Errorf(msg.CodeUnavailable, "the rights of the login have changed: repeat the request")
	errTokensFile  = msg.Errorf(msg.CodeUnavailable, "the server cannot read its tokens file: see its log")
)

// Guard checks the requests of a port. It is safe for concurrent use.
type Guard struct {
	config      Config
	logger      *slog.Logger
	callers     watched[callers]
	pair        watched[tls.Certificate]
	authorities watched[[]*x509.Certificate]
	issuer      *Issuer // nil without OpenID Connect
	audit       audit
}

// New returns the Guard of a valid configuration. It opens no file.
func New(c Config, logger *slog.Logger) *Guard {
	return &Guard{
		config: c, logger: logger, issuer: newIssuer(c, logger), audit: audit{file: c.AuditLog, logger: logger},
		callers:     watched[callers]{names: []string{c.Tokens}, read: readPrivate, parse: parseCallers, logger: logger},
		pair:        watched[tls.Certificate]{names: []string{c.TLSCert, c.TLSKey}, read: textfile.Read, parse: parsePair, logger: logger},
		authorities: watched[[]*x509.Certificate]{names: []string{c.TLSClientCA}, read: textfile.Read, parse: parseAuthorities, logger: logger},
	}
}

// CheckFiles returns an error if a file of the configuration is missing or invalid.
func (g *Guard) CheckFiles() error {
	c := &g.config
	return errors.Join(
		checkFile("--tokens", c.Tokens, g.callers.get),
		checkFile("--tls-cert", c.TLSCert, g.pair.get),
		checkFile("--tls-client-ca", c.TLSClientCA, g.authorities.get),
		checkFile("--oidc-client-secret-file", c.OIDCClientSecretFile, func() ([]byte, error) { return textfile.Read(c.OIDCClientSecretFile) }),
		checkFile("--audit-log", c.AuditLog, func() (int, error) { return appender(c.AuditLog).Write(nil) }),
	)
}

func checkFile[T any](flag, name string, use func() (T, error)) error {
	if name == "" {
		return nil
	}
	if _, err := use(); err != nil {
		return fmt.Errorf("%s: %w", flag, err)
	}
	return nil
}

// admit returns the caller of a request if it is known, and an error if the request is refused.
func (g *Guard) admit(r *http.Request, need Need) (*Caller, *msg.Error) {
	caller, refused := g.identify(r)
	switch {
	case refused != nil:
		return nil, refused
	case caller.isExpired():
		return caller, errExpired
	}
	if err := caller.check(need); err != nil {
		return caller, msg.Errorf(msg.CodeDenied, "%v", err)
	}
	return caller, nil
}

// identify prefers a token to a certificate, which may be that of a proxy.
func (g *Guard) identify(r *http.Request) (*Caller, *msg.Error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	token = strings.TrimSpace(token)
	switch {
	case scheme == "" && g.config.TLSClientCA != "" && r.TLS != nil && len(r.TLS.VerifiedChains) > 0:
		if !slices.ContainsFunc(r.TLS.VerifiedChains, g.isTrusted) {
			return nil, errCertificate
		}
		return g.find(errCertificate, func(c callers) *Caller { return c.byCommonName[r.TLS.VerifiedChains[0][0].Subject.CommonName] })
	case !strings.EqualFold(scheme, "Bearer") || token == "":
		return nil, errNoLogin
	case g.issuer != nil && strings.Count(token, ".") == 2:
		return g.issuer.identify(r.Context(), token)
	case g.config.Tokens == "":
		return nil, errUnknown
	}
	return g.find(errUnknown, func(c callers) *Caller { return c.byHash[hashOf(token)] })
}

// find returns a caller of the tokens file.
func (g *Guard) find(missing *msg.Error, choose func(callers) *Caller) (*Caller, *msg.Error) {
	all, err := g.callers.get()
	if err != nil {
		return nil, errTokensFile
	}
	if caller := choose(all); caller != nil {
		return caller, nil
	}
	return nil, missing
}

// Refused adds a request to the audit log that was refused before it reached the Guard.
func (g *Guard) Refused(r *http.Request, status int, reason error) {
	g.audit.refused(r, nil, status, reason.Error())
}

// Issuer returns the OpenID Connect provider, or nil.
func (g *Guard) Issuer() *Issuer { return g.issuer }
