package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file reads the URLs of brokers, and gives frontends the brokers that have their topics. No error quotes a part of a URL that
// may have a password by mistake.

// brokerParameters are the parameters of such a URL.
var brokerParameters = []string{"tls", "ca-file", "cert-file", "key-file", "sasl", "password-file", "fence"}

// openBroker returns the broker of a URL such as kafka://USER@a:9092,b:9092?sasl=plain&password-file=FILE.
func (c Config) openBroker(address string) (broker.Conn, error) {
	scheme, rest, _ := strings.Cut(strings.TrimSpace(address), "://")
	driver := c.Drivers[scheme]
	switch {
	case driver == nil && (scheme == "kafka" || scheme == "nats"):
		return nil, fmt.Errorf("this program has no client of %s: pass %[1]s.Brokers() to server.Main", scheme)
	case driver == nil:
		return nil, errors.New("the URL has no known scheme: want kafka://HOST:PORT, nats://HOST:PORT or postgres://USER@HOST/DATABASE")
	}
	config, err := brokerConfig(rest)
	if err != nil {
		return nil, err
	}
	return driver(config)
}

func brokerConfig(text string) (c broker.Config, err error) {
	hosts, query, _ := strings.Cut(text, "?")
	if at := strings.LastIndex(hosts, "@"); at >= 0 {
		if c.User, err = url.PathUnescape(hosts[:at]); err != nil || strings.Contains(hosts[:at], ":") {
			return c, errors.New("the URL has a password or an invalid user: put the password into a file, and add ?password-file=FILE")
		}
		hosts = hosts[at+1:]
	}

	for host := range strings.SplitSeq(strings.TrimSuffix(hosts, "/"), ",") {
		c.Addresses = append(c.Addresses, strings.TrimSpace(host))
		if !isAddress(strings.TrimSpace(host)) {
			return c, fmt.Errorf("address %d of the URL is invalid: want HOST:PORT, or several with commas", len(c.Addresses))
		}
	}

	values, err := url.ParseQuery(strings.ReplaceAll(query, "+", "%2B"))
	for name, list := range values {
		if !slices.Contains(brokerParameters, name) || len(list) > 1 {
			err = errors.ErrUnsupported
		}
	}
	if err != nil {
		return c, fmt.Errorf("the URL has an unknown or repeated parameter: want %s", strings.Join(brokerParameters, ", "))
	}

	if c.TLS, err = brokerTLS(values); err != nil {
		return c, err
	}
	c.TLSFirst = values.Get("tls") == "first"
	c.Fence = values.Get("fence") == "true"
	if !c.Fence && values.Has("fence") && values.Get("fence") != "false" {
		return c, errors.New("fence is invalid: want true or false")
	}
	return c, setBrokerLogin(&c, values)
}

func brokerTLS(values url.Values) (c *tls.Config, err error) {
	ca := values.Get("ca-file")
	cert := values.Get("cert-file")
	key := values.Get("key-file")
	switch on := values.Get("tls"); {
	case on == "first":
	case on != "" && on != "true" && (on != "false" || ca+cert+key != ""):
		return nil, errors.New("tls is invalid: want true, first, or false without the files of certificates")
	case on != "true" && ca+cert+key == "":
		return nil, nil
	}

	c = &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		text, err := textfile.Read(ca)
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("ca-file: %w", cmp.Or(err, errors.New("the file has no certificate in PEM")))
		}
	}

	if cert+key == "" {
		return c, nil
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		chain, chainErr := textfile.Read(cert)
		secret, keyErr := textfile.Read(key)
		pair, err := tls.X509KeyPair(chain, secret)
		if err = cmp.Or(chainErr, keyErr, err); err != nil {
			return nil, fmt.Errorf("cert-file and key-file: %w", err)
		}
		return &pair, nil
	}

	// Read the files once now, so that a mistake shows before the first connection.
	_, err = c.GetClientCertificate(nil)
	return c, err
}

func setBrokerLogin(c *broker.Config, values url.Values) error {
	file := values.Get("password-file")
	isRemote := func(address string) bool { return !login.IsLoopback(address) }
	c.Mechanism = strings.ToLower(values.Get("sasl"))
	if c.User != "" {
		c.Mechanism = cmp.Or(c.Mechanism, broker.Plain)
	}

	switch {
	case !slices.Contains([]string{"", broker.Plain, broker.SCRAM256, broker.SCRAM512}, c.Mechanism):
		return errors.New("sasl is invalid: want plain, scram-sha-256 or scram-sha-512")
	case c.Mechanism != "" && (c.User == "" || file == ""):
		return errors.New("a login needs a user and a password: write USER@HOST:PORT?password-file=FILE")
	case file == "":
		return nil
	case c.TLS == nil && !values.Has("tls") && slices.ContainsFunc(c.Addresses, isRemote):
		return errors.New("the login would cross the network without TLS: add tls=true, or allow it with tls=false")
	}

	c.Password = passwordIn(file)
	_, err := c.Password()
	return err
}

// passwordIn returns a function that reads a password from a file.
func passwordIn(file string) func() (string, error) {
	return func() (string, error) {
		text, err := textfile.Read(file)
		if failure, ok := errors.AsType[*fs.PathError](err); ok {
			err = failure.Err // the name may be the password
		}
		secret := strings.TrimRight(string(text), "\r\n")
		if err == nil && secret == "" {
			err = errors.New("the file is empty")
		}
		if err != nil {
			return "", fmt.Errorf("password-file: %w", err)
		}
		return secret, nil
	}
}

// The brokers of frontends.

// checkFrontends returns an error for each frontend whose broker cannot serve it.
func (c *connections) checkFrontends(list []Frontend) (err error) {
	for _, f := range list {
		switch f := f.(type) {
		case karFrontend:
			err = errors.Join(err, c.checkBridge("KARConfig.Broker (--kar-broker)", f.config.Broker, true))
		case cloudstateFrontend:
			err = errors.Join(err, c.checkBridge("CloudstateConfig.Broker (--cloudstate-broker)", f.config.Broker, false))
		}
	}
	return err
}

func (c *connections) checkBridge(option, name string, administers bool) error {
	switch conn := c.Brokers[name]; {
	case name == "":
	case msg.ValidName(name) != nil: // it may be a URL with a password
		return fmt.Errorf("%s is no name: want the NAME of a --broker NAME=URL", option)
	case c.Databases[name] != nil:
		return fmt.Errorf("%s: broker %s is a database: name a Kafka or a NATS", option, name)
	case conn == nil:
		return fmt.Errorf("%s: the server has no broker %s: add --broker %s=URL", option, name, name)
	case administers && !conn.Traits().Administers:
		return fmt.Errorf("%s: broker %s cannot create and delete topics: name a Kafka", option, name)
	}
	return nil
}

// lendTo lets a frontend use the brokers.
func (c *connections) lendTo(f Frontend) {
	switch f := f.(type) {
	case karFrontend:
		if f.config.Broker != "" {
			f.UseBroker(guardedBroker{c.Brokers[f.config.Broker], c})
		}
	case cloudstateFrontend:
		f.UseBrokers(f.config.Broker)
	}
}

// guardedBroker keeps a server with held data from changing the topics of its original.
type guardedBroker struct {
	broker.Conn
	of *connections
}

// CreateTopic implements broker.Conn.
func (b guardedBroker) CreateTopic(ctx context.Context, name string, partitions, replicas int, settings ...broker.Setting) (bool, error) {
	if err := b.of.refuseChange(ctx); err != nil {
		return false, err
	}
	return b.Conn.CreateTopic(ctx, name, partitions, replicas, settings...)
}

// DeleteTopic implements broker.Conn.
func (b guardedBroker) DeleteTopic(ctx context.Context, name string) (bool, error) {
	if err := b.of.refuseChange(ctx); err != nil {
		return false, err
	}
	return b.Conn.DeleteTopic(ctx, name)
}
