package httpapi

import (
	"context"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// tables returns the tables of pools.
func (p Pools) tables() []survey.Table {
	return []survey.Table{
		{Name: "pools", Doc: "The pools of workers", Columns: "name workers# slots# running# waiting# activities unserved in_server#", Identity: 1, Rows: p.poolRows},
		{Name: "workers", Doc: "The workers of these pools", Columns: "pool name state version slots# running#", Identity: 2, Rows: p.workerRows},
	}
}

func (p Pools) list(ctx context.Context) ([]answer.Pool, *msg.Error) {
	if p == nil {
		return nil, nil
	}
	status, err := p(ctx)
	return status.Pools, err
}

func (p Pools) poolRows(ctx context.Context, _ survey.Selection, yield survey.Yield) *msg.Error {
	list, err := p.list(ctx)
	for _, pool := range list {
		if !yield(pool.Name, int64(len(pool.Workers)), int64(pool.Slots), int64(pool.Running), int64(pool.Waiting),
			survey.Text(strings.Join(pool.Activities, ",")), survey.Text(strings.Join(pool.Unserved, ",")), survey.Bool(pool.InServer)) {
			break
		}
	}
	return err
}

func (p Pools) workerRows(ctx context.Context, _ survey.Selection, yield survey.Yield) *msg.Error {
	list, err := p.list(ctx)
	for _, pool := range list {
		for _, w := range pool.Workers {
			if !yield(pool.Name, w.Name, w.State, survey.Text(w.Version), int64(w.Slots), int64(w.Running)) {
				return nil
			}
		}
	}
	return err
}
