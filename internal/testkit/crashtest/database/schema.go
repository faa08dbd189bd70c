package database

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// Schema is a temporary schema in a database that may have other data.
type Schema struct {
	URL string // for nodes

	name   string
	config *pgx.ConnConfig
}

var errAddress = errors.New("invalid database address: want postgres://USER@HOST/DATABASE with valid parameters and an escaped password")

// NewSchema creates a schema whose name begins with a prefix.
func NewSchema(ctx context.Context, address, prefix string) (*Schema, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme == "" || strings.Contains(u.Path+u.Fragment, "@") {
		return nil, errAddress
	}
	s := &Schema{name: fmt.Sprintf("%s_%x", prefix, rand.Uint32())}
	query := u.Query()
	query.Set("schema", s.name)
	u.RawQuery = query.Encode()
	s.URL = u.String()
	query.Del("schema")
	query.Del("connections")
	query.Set("target_session_attrs", "read-write")
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // for pgx, a plus is no space
	if s.config, err = pgx.ParseConfig(u.String()); err != nil {
		return nil, errAddress // that of pgx repeats the address
	}
	return s, s.execute(ctx, "CREATE SCHEMA "+s.name)
}

// Connect returns a connection that uses the schema.
func (s *Schema) Connect(ctx context.Context) (*pgx.Conn, error) {
	conn, err := pgx.ConnectConfig(ctx, s.config)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Exec(ctx, "SET search_path = "+s.name); err != nil { // a pooler refuses it at the login
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

// Remove deletes the schema with its tables.
func (s *Schema) Remove() error {
	return s.execute(context.Background(), "DROP SCHEMA "+s.name+" CASCADE")
}

func (s *Schema) execute(ctx context.Context, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, s.config)
	if err == nil {
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, sql)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", sql, err)
	}
	return nil
}
