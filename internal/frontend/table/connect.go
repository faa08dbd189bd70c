package table

import (
	"cmp"
	"context"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/pgclient"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
)

// connectTimeout is the default of connect_timeout.
const connectTimeout = 5 * time.Second

// database says how to connect.
type database struct {
	parameters map[string]string
	name       string                 // the default of application_name
	password   func() (string, error) // nil: PostgreSQL's own variables and files have it, if one is needed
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
	parameters, err := readURL(address)
	if err != nil {
		return nil, err
	}
	d := &database{parameters: parameters, name: name}
	if file := parameters["password-file"]; file != "" {
		d.password = passwordIn(file)
	}
	delete(parameters, "password-file")
	_, err = d.config()
	return d, err
}

// config reads the files for one connection, so a new secret needs no restart.
func (d *database) config() (*pgx.ConnConfig, error) {
	c, err := pgclient.Config(d.parameters)
	if err != nil {
		return nil, err
	}
	if d.password != nil {
		c.Password, err = d.password()
	}
	requireTLS(&c.Config)
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	c.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec // names no statement, which a pooler would lose
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], d.name)
	c.RuntimeParams["client_encoding"] = "UTF8"
	return c, err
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
