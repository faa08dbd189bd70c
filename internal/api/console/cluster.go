package console

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// reloadSeconds is the pause before a browser asks again for a page that the server could not serve.
const reloadSeconds = "5"

// outage has what a node still knows while it cannot serve a page.
type outage struct {
	Reloads   bool
	Replicas  *answer.Replicas // nil unless the node is a replica
	IsCluster bool
}

// explainOutage lets the page of an error that may pass recover by itself, also without script. A form is never sent again.
func (v *visit) explainOutage(p *page, reason *problem) {
	if reason.Status != http.StatusServiceUnavailable && reason.Status != http.StatusGatewayTimeout {
		return
	}
	p.Outage = &outage{Reloads: v.r.Method == http.MethodGet, IsCluster: v.api.getWithin(extraTimeout, v1("cluster"), new(struct{})) == nil}
	if p.Outage.Reloads {
		v.w.Header().Set("Refresh", reloadSeconds)
	}
	if replicas := new(answer.Replicas); v.api.getWithin(extraTimeout, v1("replicas"), replicas) == nil {
		p.Outage.Replicas = replicas
	}
}

// clusterPage is the data of the screen for a cluster.
type clusterPage struct{ answer.Cluster }

func (v *visit) cluster(p *page, _ []string) error {
	status := new(clusterPage)
	p.Data, p.Live = status, p.Address
	return v.api.get(v1("cluster"), status)
}

func (v *visit) replicas(p *page, _ []string) error {
	status := new(answer.Replicas)
	p.Data, p.Live = status, p.Address
	return v.api.get(v1("replicas"), status)
}

// CPU returns the sum of CPUMS of a node's log groups.
func (c *clusterPage) CPU(node string) (sum int) {
	for i := range c.Groups {
		if c.Groups[i].Owner == node {
			sum += c.Groups[i].CPUMS
		}
	}
	return sum
}
