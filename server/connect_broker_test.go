//go:build integration

package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
)

func TestURLOfABrokerHasAddressesCertificatesAndALogin(t *testing.T) {
	site, secret := accesstest.NewSite(t), hookFile(t, "\ufeffhush \r\n")
	cert, key := site.Issue("shop")
	c, err := brokerConfig(fmt.Sprintf("ada%%40shop@a:9093, [::1]:9093/?sasl=SCRAM-SHA-512&password-file=%s&ca-file=%s&cert-file=%s&key-file=%s", secret, site.TLSClientCA, cert, key))
	if err != nil || !slices.Equal(c.Addresses, []string{"a:9093", "[::1]:9093"}) || c.User != "ada@shop" || c.Mechanism != broker.SCRAM512 {
		t.Fatalf("got %+v and %v", c, err)
	}
	pair, err := c.TLS.GetClientCertificate(new(tls.CertificateRequestInfo))
	if err == nil {
		_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: c.TLS.RootCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	}
	if err != nil {
		t.Errorf("the authority does not vouch for the certificate: %v", err)
	}
	for _, want := range []string{"hush ", "new"} {
		if got, err := c.Password(); got != want || err != nil {
			t.Errorf("got the password %q and %v, want %q", got, err, want)
		}
		if err := os.WriteFile(secret, []byte("new"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestMistakesInBrokersStopTheStartAndShowNoSecret(t *testing.T) {
	const main = "--broker main=kafka://"
	login := "?password-file=" + hookFile(t, "hush")
	withKafka := func(c *Config) {
		c.Drivers = map[string]broker.Driver{"kafka": func(broker.Config) (broker.Conn, error) { return new(brokertest.Memory), nil }}
	}
	for flags, want := range map[string]string{
		"--broker kafka://ada:hush@a:1?tls=true":                       "broker 1 (--broker): want a name",
		"--broker main=ada:hush@a:1":                                   "no known scheme",
		"--broker main=nats://a:1":                                     "pass nats.Brokers() to server.Main",
		"--broker topic=kafka://a:1":                                   "choose another name",
		main + "a:1 " + main + "b:1":                                   "the name comes twice",
		main + "ada:hush@a:1":                                          "put the password into a file",
		main + "ada:hush?x@a:1":                                        "address 1 of the URL is invalid",
		main + "a:1,b":                                                 "address 2 of the URL is invalid",
		main + "a:1?password=hush":                                     "unknown or repeated parameter",
		main + "ada@127.0.0.1:1?password-file=hush":                    "password-file: no such file",
		main + "ada@127.0.0.1:1?password-file=" + hookFile(t, "\n"):    "the file is empty",
		main + "ada@127.0.0.1:1":                                       "needs a user and a password",
		main + "ada@127.0.0.1:1" + login + "&sasl=gssapi":              "sasl is invalid",
		main + "ada@a:1" + login:                                       "without TLS",
		main + "a:1?tls=yes":                                           "tls is invalid",
		main + "a:1?ca-file=" + hookFile(t, "hush"):                    "no certificate in PEM",
		"--connect " + hookFile(t, "{\n\"brokers\": {},\n}"):           "line 3",
		"--connect " + hookFile(t, `{"source":{}}`):                    `unknown field "source"`,
		"--connect " + hookFile(t, `{"sources":{"s":{"from":"x/t"}}}`): `no broker "x"`,
	} {
		var output bytes.Buffer
		code := run(t.Context(), tallyApp(), strings.Fields("tally serve --listen off --data "+t.TempDir()+" "+flags), &output, &output, withKafka)
		if got := output.String(); code != 2 || !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got %d %q, want 2 and %q", flags, code, got, want)
		}
	}
}

func TestURLCanAskForTLSBeforeTheGreeting(t *testing.T) {
	if c, err := brokerConfig("127.0.0.1:1?tls=first"); err != nil || c.TLS == nil || !c.TLSFirst {
		t.Errorf("got %+v and %v, want TLS first", c, err)
	}
}
