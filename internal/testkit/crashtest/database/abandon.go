package database

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// AbandonAtLock locks a table, starts some work, and cancels its context when it waits for the lock. It returns an error
// unless the database then cancels the waiting statement, while the lock is still held.
func AbandonAtLock(ctx context.Context, address, table string, work func(context.Context) error) error {
	conn, err := pgx.Connect(ctx, address)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, `BEGIN; LOCK `+table); err != nil {
		return err
	}

	wanted, abandon := context.WithCancel(ctx)
	result := make(chan error, 1)
	go func() { result <- work(wanted) }()
	err = awaitWaiters(ctx, conn, true)
	abandon()
	if <-result == nil {
		return errors.New("the work has succeeded despite the lock")
	}
	if err != nil {
		return err
	}
	return awaitWaiters(ctx, conn, false)
}

// waitersTimeout is shorter than the lock_timeout of a sink, which would end its statement without a cancel request.
const waitersTimeout = 15 * time.Second

// awaitWaiters waits until a session blocks others, or until it blocks none.
func awaitWaiters(ctx context.Context, conn *pgx.Conn, want bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitersTimeout)
	defer cancel()
	for got := !want; got != want; retry.Sleep(ctx, 10*time.Millisecond) {
		err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))`).Scan(&got)
		if err != nil {
			return fmt.Errorf("a statement waits for the lock: got %v, want %v: %w", got, want, err)
		}
	}
	return nil
}
