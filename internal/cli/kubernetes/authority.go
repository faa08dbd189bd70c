package kubernetes

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"time"
)

const (
	// authorityLife is the time for which an authority and its certificates are valid.
	authorityLife = 365 * 24 * time.Hour
	// clockSkewMax is the time by which the clock of an API server may be behind.
	clockSkewMax = time.Hour
)

// authority signs the certificates of the webhook. The zero value is none.
type authority struct {
	certificate, key []byte // in PEM
	parsed           tls.Certificate
}

func newAuthority() (authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return authority{}, err
	}
	now := time.Now()
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Holdfast webhook " + now.UTC().Format(time.RFC3339)},
		NotBefore: now.Add(-clockSkewMax), NotAfter: now.Add(authorityLife),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return authority{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return authority{}, err
	}
	return parseAuthority(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

// parseAuthority returns the zero value if both texts are empty.
func parseAuthority(certificate, key []byte) (authority, error) {
	if len(certificate)+len(key) == 0 {
		return authority{}, nil
	}
	parsed, err := tls.X509KeyPair(certificate, key)
	if err == nil && !parsed.Leaf.IsCA {
		err = fmt.Errorf("the certificate of %q is not an authority", parsed.Leaf.Subject)
	}
	return authority{certificate, key, parsed}, err
}

// left returns the time until the authority expires, and 0 for none.
func (a authority) left() time.Duration {
	if a.parsed.Leaf == nil {
		return 0
	}
	return time.Until(a.parsed.Leaf.NotAfter)
}

// sign returns a certificate with a new key for names and addresses. It expires with the authority.
func (a authority) sign(hosts []string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Holdfast operator"}, NotBefore: a.parsed.Leaf.NotBefore, NotAfter: a.parsed.Leaf.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, host := range hosts {
		if address := net.ParseIP(host); address != nil {
			template.IPAddresses = append(template.IPAddresses, address)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, a.parsed.Leaf, key.Public(), a.parsed.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("sign a certificate for %q: %w", hosts, err)
	}
	return &tls.Certificate{Certificate: [][]byte{signed}, PrivateKey: key}, nil
}
