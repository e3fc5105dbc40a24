package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

type pullImageInput struct {
	WaitParams
	Agent string `path:"agent" maxLength:"255" doc:"ID or host name of the agent"`
}

// pullImage makes an agent pull an image, or joins the pull in progress, and optionally waits for it.
func (s agentHandlers) pullImage(
	ctx context.Context, in *pullImageInput, body *api.ImageRequest,
) (*opResponse[api.ImagePull], error) {
	wait, err := in.duration()
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	agents, _, err := agentsAndHeldHosts(ctx, v)
	if err != nil {
		return nil, err
	}
	var agent *placement.Status
	for i := range agents {
		if a := &agents[i]; a.ID != "" && (a.ID == in.Agent || a.Host == in.Agent) {
			agent = a
		}
	}
	switch {
	case agent == nil:
		return nil, newProblem(http.StatusNotFound, "no agent is called %s, by id or host",
			in.Agent).withKind("not-found")
	case agent.Images.NoImages() != "":
		return nil, newProblem(http.StatusConflict, "agent %s %s", agent.Host, agent.Images.NoImages()).
			withKind("no-images")
	}
	if body.Job != "" {
		if _, _, _, err := api.ParseJobKey(body.Job); err != nil {
			var r bodyValidator
			r.addField("", api.ProblemField{Location: "job", Message: err.Error(), Value: body.Job})
			return nil, r.err()
		}
	}
	image, config, err := s.resolver.Image(ctx, s.Scheduler.View(), body.Job, body.Image)
	if err != nil {
		p := problemOf(err)
		if p.Status == http.StatusUnprocessableEntity {
			p.Detail = "the image cannot be pulled"
		}
		return nil, p
	}
	containerizer, err := s.containerizerForPull(v, agent, &api.Spec{Job: body.Job, Image: image}, config)
	if err != nil {
		return nil, err
	}
	source := cmp.Or(config.Mirror, image)
	entry := s.pulls.start(pullKey{agent.ID, source, string(containerizer)}, func(ctx context.Context) error {
		if containerizer == api.ContainerizerDocker {
			return s.PullWithDocker(ctx, agent.ID, body.Job, source)
		}
		return s.Pull(ctx, agent.URL, agent.Host, body.Job, source)
	})
	out := reply(api.ImagePull{
		Host: agent.Host, Image: image, State: api.PullRunning, Containerizer: containerizer,
		StartedAt: entry.startedAt,
	})
	if err := s.awaitDone(ctx, wait, entry.done); err != nil {
		return nil, err
	}
	select {
	case <-entry.done:
		out.Body.State = api.PullDone
		if entry.err != nil {
			out.Body.State, out.Body.Error = api.PullFailed, entry.err.Error()
		}
	default:
	}
	return out, nil
}

// containerizerForPull returns the containerizer with which an agent would run an image: in the job that pull names if
// that has an image, or else in a new job.
func (s agentHandlers) containerizerForPull(
	v *engine.View, agent *placement.Status, pull *api.Spec, config *api.ImageConfig,
) (api.Containerizer, error) {
	var current *api.ImageConfig
	spec, image, d := *pull, *config, v.Deploy(pull.Job, v.Job(pull.Job).GetDeploy())
	if deployed := s.specs.Get(d); deployed != nil && deployed.Spec.NeedsImages() {
		spec, current = deployed.Spec, api.ParseImageConfig(d.Image)
		spec.Image = pull.Image
	}
	image.Containerizers = s.Policy.ContainerizersFor(&spec, &image, current)
	runtime := placement.RuntimeOf(&spec, &image)
	c := agent.Images.Choose(runtime)
	switch {
	case c != api.ContainerizerDocker && image.NotForMesos != "":
		return "", newProblem(http.StatusUnprocessableEntity,
			"the image %s, so agent %s can pull it only with Docker, or through images.mirror",
			image.NotForMesos, agent.Host)
	case c == "":
		return "", newProblem(http.StatusConflict, "agent %s %s", agent.Host, agent.Images.WhyNot(runtime)).
			withKind("no-images")
	}
	return c, nil
}
