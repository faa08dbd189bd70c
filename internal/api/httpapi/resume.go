package httpapi

import (
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file resumes invocations of services on another deployment.

// deploymentSchema lists the words beside the ids, so that parseRequest gives them their plain spelling.
var deploymentSchema = object{"type": "string", "minLength": 1, "anyOf": []object{{"enum": []string{"latest", "keep"}}, {"type": "string"}}}

var deploymentParameter = described(queryParameter("deployment", deploymentSchema),
	"Move a paused invocation of a service to the deployment with this id, or to latest")

var errNoDeployments = msg.NotFound("this server has no deployments: start it with --services, or resume without one")

func resumeRoute() route {
	x := control(operations.Resume, client.Resume, "Resume a paused or parked run")
	x.takes, x.serve = append(x.takes, deploymentParameter), resumeRun
	return x
}

func resumeRun(c call) (any, *msg.Error) {
	p := c.request(client.Resume)
	if err := setPresentRun(&p, c.values); err != nil {
		return nil, err
	}
	if !c.values.Has("deployment") {
		return c.exchange(&p)
	}
	if c.resume == nil {
		return nil, errNoDeployments
	}
	if err := c.complete(&p); err != nil {
		return nil, err
	}
	if err := translate.ResumeOn(c.r.Context(), c.resume, &p, c.now, c.values.Get("deployment")); err != nil {
		return nil, err
	}
	return written(writeAnswer(c.w, c.route.gives.status, new(translate.Result))), nil
}
