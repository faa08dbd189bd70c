package pgclient

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// Config returns the configuration for parameters of libpq. It reads the environment and the files each time.
func Config(parameters map[string]string) (*pgx.ConnConfig, error) {
	config, err := pgx.ParseConfig(Pairs(withDefaults(parameters, accountHome())))
	return config, withoutAddress(err)
}

// PoolConfig is Config for a pool, in which a broken connection frees its place within CancelWait.
func PoolConfig(parameters map[string]string) (*pgxpool.Config, error) {
	config, err := pgxpool.ParseConfig(Pairs(withDefaults(parameters, accountHome())))
	if err != nil {
		return nil, withoutAddress(err)
	}
	config.BeforeClose = DropIfBroken
	return config, nil
}

// CancelWait is the time that a cancel request gets. It needs four round trips with TLS.
const CancelWait = time.Second

// DropIfBroken closes the socket of a connection that pgx has given up, after at most CancelWait. It does not wait.
//
// pgx sends a cancel request, and would then wait 15 seconds for the server to close the socket, which a server does not
// do if the connection is silent, or if half of a message is missing. Closing it at once is too early: PgBouncer ignores
// the cancel request of a client that has gone, and the statement keeps its server process for as long as it is blocked.
func DropIfBroken(conn *pgx.Conn) {
	if conn.IsClosed() {
		socket := conn.PgConn().Conn()
		time.AfterFunc(CancelWait, func() { _ = socket.Close() }) // pgx has usually closed it
	}
}

// Pairs returns parameters in the form host='db' user='u'. The result has the secrets.
func Pairs(parameters map[string]string) string {
	escape := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		pairs = append(pairs, fmt.Sprintf("%s='%s'", name, escape.Replace(parameters[name])))
	}
	return strings.Join(pairs, " ")
}

// withoutAddress removes the address from an error of pgx, which hides only some of its secrets.
func withoutAddress(err error) error {
	e, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return err
	}
	e.ConnString = ""
	return errors.New(strings.TrimPrefix(e.Error(), "cannot parse ``: "))
}
