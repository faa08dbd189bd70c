package table

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// connectTimeout is the default of connect_timeout.
const connectTimeout = 5 * time.Second

// database says how to connect.
type database struct {
	address  string
	name     string                 // the default of application_name
	password func() (string, error) // nil: PostgreSQL's own variables and files have it, if one is needed
}

// Open returns the database of a URL of libpq, which may also have the parameter password-file. It does not connect.
func Open(address string, passwordIn func(file string) func() (string, error)) (viewsink.Database, error) {
	d, err := parse(address, "holdfast sink", passwordIn)
	if err != nil {
		return nil, err
	}
	return func(name string, c viewsink.Claim) viewsink.Table { return newTable(d, name, c) }, nil
}

// Configurer is Open for another client of the database. Its result returns the configuration of one connection.
func Configurer(address, name string, passwordIn func(file string) func() (string, error)) (func() (*pgx.ConnConfig, error), error) {
	d, err := parse(address, name, passwordIn)
	return d.config, err
}

func parse(address, name string, passwordIn func(file string) func() (string, error)) (*database, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Fragment != "" || strings.Contains(u.Path+u.RawQuery, "@") { // a password may have become another part
		return nil, errors.New("the URL is invalid: want postgres://USER@HOST:PORT/DATABASE?password-file=FILE")
	}
	values, err := url.ParseQuery(strings.ReplaceAll(u.RawQuery, "+", "%2B"))
	if _, has := u.User.Password(); has || err != nil || values.Has("password") {
		return nil, errors.New("the URL has a password or an invalid parameter: put the password into a file, and add ?password-file=FILE")
	}
	d := &database{name: name}
	if file := values.Get("password-file"); file != "" {
		d.password = passwordIn(file)
	}
	values.Del("password-file")
	u.RawQuery = strings.ReplaceAll(values.Encode(), "+", "%20") // for libpq and pgx, a plus is no space
	d.address = u.String()
	_, err = d.config()
	return d, err
}

// config reads the files for one connection, so a new secret needs no restart.
func (d *database) config() (*pgx.ConnConfig, error) {
	c, err := pgx.ParseConfig(d.address)
	if e, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		e.ConnString = ""
		return nil, errors.New(strings.TrimPrefix(e.Error(), "cannot parse ``: "))
	} else if err != nil {
		return nil, err
	}
	if d.password != nil {
		c.Password, err = d.password()
	}
	requireTLS(&c.Config)
	c.BuildFrontend = boundedFrontend
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	c.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec // names no statement, which a pooler would lose
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], d.name)
	c.RuntimeParams["client_encoding"] = "UTF8"
	return c, err
}

// messageBytesMax is the limit of PostgreSQL itself. The first bytes of an HTTP answer spell a greater length, for
// which pgx would reserve the memory at each attempt.
const messageBytesMax = 1 << 30

func boundedFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	f := pgproto3.NewFrontend(r, w)
	f.SetMaxBodyLen(messageBytesMax)
	return f
}

// requireTLS lets the modes prefer and allow reach other machines only with TLS.
func requireTLS(c *pgconn.Config) {
	all := append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	var kept []*pgconn.FallbackConfig
	hasTLS := false
	for _, way := range all {
		if way.TLSConfig != nil || strings.HasPrefix(way.Host, "/") || login.IsLoopback(net.JoinHostPort(way.Host, "0")) {
			kept, hasTLS = append(kept, way), hasTLS || way.TLSConfig != nil
		}
	}
	if hasTLS {
		c.Host, c.Port, c.TLSConfig, c.Fallbacks = kept[0].Host, kept[0].Port, kept[0].TLSConfig, kept[1:]
	}
}

func (d *database) connect(ctx context.Context) (*pgx.Conn, error) {
	c, err := d.config()
	if err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, c)
}
