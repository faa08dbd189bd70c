// Package accesstest makes tokens, certificates and an OpenID Connect provider for tests.
//
// Invariants:
//
//  1. Each key is new, and its files and servers end with the test.
package accesstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Site has the files of a server for localhost, with their own authority, which is TLSClientCA.
type Site struct {
	access.Config
	t    testing.TB
	dir  string
	root *tls.Certificate
}

// NewSite returns a Site with an empty tokens file.
func NewSite(t testing.TB) *Site {
	s := &Site{t: t, dir: t.TempDir()}
	s.Tokens, s.AuditLog = s.Write("tokens", nil), s.Write("audit", nil)
	cert, key := s.Issue("authority")
	s.TLSClientCA, s.root = cert, new(must(tls.LoadX509KeyPair(cert, key)))
	s.TLSCert, s.TLSKey = s.Issue("localhost")
	return s
}

// Write writes a private file and returns its path.
func (s *Site) Write(name string, content []byte) string {
	name = filepath.Join(s.dir, name)
	if err := os.WriteFile(name, content, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return name
}

// Issue writes a certificate for a day, in place of an earlier one with the name.
func (s *Site) Issue(name string) (certFile, keyFile string) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IsCA: s.root == nil, BasicConstraintsValid: true,
	}
	signer := s.root
	if signer == nil {
		signer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	signed := must(x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey))
	return s.Write(name+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})),
		s.Write(name+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}))
}

// ClientTLS returns the configuration of a client that trusts the site, with new certificates.
func (s *Site) ClientTLS(names ...string) *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool()}
	c.RootCAs.AddCert(s.root.Leaf)
	for _, name := range names {
		c.Certificates = append(c.Certificates, must(tls.LoadX509KeyPair(s.Issue(name))))
	}
	return c
}

// Token adds a token.
func (s *Site) Token(name string, role access.Role, only ...string) string {
	return must(access.AddToken(s.Tokens, access.Entry{Name: name, Grant: access.Grant{Role: role, Only: only}}))
}

// Admit gives a role to the certificates with a name.
func (s *Site) Admit(name string, role access.Role) {
	must(access.AddToken(s.Tokens, access.Entry{Name: name, Grant: access.Grant{Role: role}, Certificate: true}))
}

// Revoke removes a name.
func (s *Site) Revoke(name string) {
	if err := access.RemoveToken(s.Tokens, name); err != nil {
		s.t.Fatal(err)
	}
}

// Audit returns the text of the audit log.
func (s *Site) Audit() string { return string(must(os.ReadFile(s.AuditLog))) }
