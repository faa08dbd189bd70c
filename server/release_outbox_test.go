//go:build integration

package server

import (
	"strings"

	"github.com/jackc/pgx/v5"
)

// In a cluster, the slipway has an outbox. Its tables are in the dumped schema, which is named after the database's user.
// Never change what it stores or asks for.

func (d depot) execute(statement string, arguments ...any) {
	d.t.Helper()
	conn, err := pgx.Connect(d.t.Context(), d.config.Cluster)
	if err != nil {
		d.t.Fatal(err)
	}
	defer conn.Close(d.t.Context())
	if _, err := conn.Exec(d.t.Context(), statement, arguments...); err != nil {
		d.t.Fatal(err)
	}
}

func (d depot) addToOutbox(value string) {
	d.t.Helper()
	d.execute("INSERT INTO holdfast.holdfast_outbox (topic, key, value) VALUES ($1, $2, $3)", d.key, d.key+"-outbox", value)
}

// fillOutbox leaves a paused source with a row that it has read, a dead letter, and two rows that wait.
func (d depot) fillOutbox() {
	d.t.Helper()
	// Package outbox imports this one, so its Schema cannot be imported here.
	d.execute(strings.Split(string(readGolden(d.t, "../outbox/schema.go")), "`")[1])
	d.addToOutbox(crateText("read"))
	d.addToOutbox("no crate")
	d.do("PUT sources/KEY-outbox", `{"from":"db/KEY","to":"entity/rack/stow"}`, "")
	d.await("entities/rack/KEY-outbox", `["read"]`)
	d.await("sources/KEY-outbox/letters", `"offset":1`)
	d.do("POST sources/KEY-outbox/pause", "", "")
	d.addToOutbox(crateText("seen"))
	d.await("sources/KEY-outbox", `"lag":1`) // the request gives the row its offset
	d.addToOutbox(crateText("unseen"))
}

func (d depot) finishOutbox() {
	d.t.Helper()
	d.await("sources/KEY-outbox", `"paused":true`)
	d.await("entities/rack/KEY-outbox", `["read"]`)
	d.addToOutbox(crateText("new"))
	d.do("POST sources/KEY-outbox/resume", "", "")
	d.await("entities/rack/KEY-outbox", `["read","seen","unseen","new"]`)
	d.await("sources/KEY-outbox/letters", `"offset":1`)
}
