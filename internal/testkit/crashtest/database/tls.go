package database

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// UseTLS restarts the server with a certificate. It still accepts connections without TLS.
func (s *Server) UseTLS(ctx context.Context, identity tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(identity.PrivateKey)
	if err != nil {
		return err
	}
	for name, block := range map[string]*pem.Block{
		"server.crt": {Type: "CERTIFICATE", Bytes: identity.Certificate[0]},
		"server.key": {Type: "PRIVATE KEY", Bytes: key},
	} {
		path := filepath.Join(s.data(), name)
		if err := errors.Join(os.WriteFile(path, pem.EncodeToMemory(block), 0o600), s.own(path)); err != nil {
			return err
		}
	}

	s.Stop()
	s.settings = append(slices.Clone(s.settings), "ssl=on")
	return s.Start(ctx)
}
