package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config describes the connection of a node to its cluster.
type Config struct {
	// URL is the address of the database, such as postgres://holdfast@db1,db2/prod. It takes
	// the parameters of libpq, and schema, which allows several clusters in one database.
	URL string

	// Partitions and Groups count when the first node creates the tables; default 64 and 16.
	// Later nodes may leave them out, or must give the same numbers.
	Partitions, Groups int

	Address string // of this node, for other nodes
	NodeURL string // of this node, for clients
	Version string // of its code

	App     string     // all nodes must have the same, unless it is empty
	Kinds   []msg.Kind // must keep the form and the affinity with which the cluster knows them
	Lineage Lineage    // of the last node of this process

	KeyCheck host.KeyCheck // must accept the stored data; may be nil

	FrameBytesMax int // largest payload of a frame; default 16 MiB
	Logger        *slog.Logger
	Now           func() time.Time // default time.Now

	// Tests change these times.
	answerTimeout time.Duration // after which an answer of the database counts as lost
	gatherTime    time.Duration // for which a commit waits for the one before it
	sweepEvery    time.Duration // between two searches for garbage
}

const (
	partitionsDefault    = 64
	groupsDefault        = 16
	frameBytesMaxDefault = 16 << 20
	schemaDefault        = "holdfast"
)

func (c Config) withDefaults() Config {
	if c.FrameBytesMax == 0 {
		c.FrameBytesMax = frameBytesMaxDefault
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.answerTimeout, c.sweepEvery = cmp.Or(c.answerTimeout, 5*time.Second), cmp.Or(c.sweepEvery, garbageAge/4)
	c.gatherTime = cmp.Or(c.gatherTime, gatherTimeDefault)
	return c
}

// settings are parameters of each session. A session that stops in the middle of a
// transaction must not keep the locks of its group, and a commit must be as safe as the
// database can make it. The others override defaults of the role or the database.
var settings = map[string]string{
	"application_name":                    "holdfast",
	"idle_in_transaction_session_timeout": "1000", // ms
	"synchronous_commit":                  "on",
	"client_min_messages":                 "warning",        // see session.warned
	"default_transaction_isolation":       "read committed", // a statement sees the commits that it has waited for
	"statement_timeout":                   "0",              // loading may take minutes
	"lock_timeout":                        "0",
	"enable_seqscan":                      "off", // a plan that is made for a small table stays while the table grows
	"jit":                                 "off", // a scan that cannot be avoided would count as expensive enough to compile
}

// connectTimeout bounds the connection to one server of the database.
const connectTimeout = 2 * time.Second

// parse reads the address of the database.
func parse(address string) (config *pgx.ConnConfig, schema string, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "postgres" && u.Scheme != "postgresql" {
		return nil, "", errors.New("invalid database address: want postgres://USER@HOST/DATABASE")
	}
	query := u.Query()
	schema = query.Get("schema")
	if schema == "" {
		schema = schemaDefault
	}
	query.Del("schema")
	if !query.Has("target_session_attrs") {
		query.Set("target_session_attrs", "read-write")
	}
	u.RawQuery = query.Encode()
	if config, err = pgx.ParseConfig(u.String()); err != nil {
		return nil, "", fmt.Errorf("database address: %w", err)
	}
	if err := encrypt(config); err != nil {
		return nil, "", err
	}
	for name, value := range settings {
		config.RuntimeParams[name] = value
	}
	config.RuntimeParams["search_path"] = pgx.Identifier{schema}.Sanitize()
	config.ConnectTimeout = cmp.Or(config.ConnectTimeout, connectTimeout)
	return config, schema, nil
}

// encrypt removes connections to other machines without TLS, which sslmode=prefer allows.
func encrypt(config *pgx.ConnConfig) error {
	allowed := slices.DeleteFunc(waysOf(config), func(w *pgconn.FallbackConfig) bool { return w.TLSConfig == nil && !isLocal(w.Host) })
	for _, way := range waysOf(config) {
		if !slices.ContainsFunc(allowed, func(w *pgconn.FallbackConfig) bool { return w.Host == way.Host }) {
			return fmt.Errorf("%s is another machine: connect with TLS (sslmode=require or verify-full)", way.Host)
		}
	}
	config.Host, config.Port, config.TLSConfig = allowed[0].Host, allowed[0].Port, allowed[0].TLSConfig
	config.Fallbacks = allowed[1:]
	return nil
}

// isLocal reports whether a host is this machine or the directory of a socket.
func isLocal(host string) bool {
	if strings.HasPrefix(host, "/") || host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// LocalIP returns the IP address from which this machine reaches the database. It is that of
// the loopback interface if the database is on the same machine.
func LocalIP(ctx context.Context, address string) (string, error) {
	config, _, err := parse(address)
	if err != nil {
		return "", err
	}
	connection, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return "", fmt.Errorf("connect to the database: %w", err)
	}
	defer connection.Close(context.WithoutCancel(ctx))
	if tcp, ok := connection.PgConn().Conn().LocalAddr().(*net.TCPAddr); ok {
		return tcp.IP.String(), nil
	}
	return "127.0.0.1", nil
}
