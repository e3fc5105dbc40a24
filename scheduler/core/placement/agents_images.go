package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// Images reports how an agent runs container images. Only the agent's own flags show that, so it is known later than
// the agent. The zero value means unknown.
type Images struct {
	Mesos, Docker Support
	// DockerOnly means that the agent cannot run tasks without an image either.
	DockerOnly bool
}

// Support is what one containerizer of an agent can do.
type Support struct {
	Run    bool // runs images
	Bridge bool // also maps ports into them
	// Lacks describes what is missing for either, as a predicate: "needs the flag …".
	Lacks string
}

// AllContainerizers lists the containerizers in the default order of preference.
var AllContainerizers = []api.Containerizer{api.ContainerizerMesos, api.ContainerizerDocker}

// Of returns the support of one containerizer.
func (i *Images) Of(c api.Containerizer) Support {
	if c == api.ContainerizerDocker {
		return i.Docker
	}
	return i.Mesos
}

// Containerizers returns those that run images.
func (i *Images) Containerizers() []api.Containerizer {
	return slices.DeleteFunc(slices.Clone(AllContainerizers), func(c api.Containerizer) bool { return !i.Of(c).Run })
}

// Runtime is what a task needs to run its images. The zero value is for a task without any.
type Runtime struct {
	Containerizers []api.Containerizer // the preferred one first
	Bridge         bool
}

// RuntimeOf returns the runtime of a deploy. image may be nil.
func RuntimeOf(spec *api.Spec, image *api.ImageConfig) Runtime {
	if !spec.NeedsImages() {
		return Runtime{}
	}
	r := Runtime{AllContainerizers[:1:1], spec.NetworkMode() == api.NetworkBridge}
	if image != nil && len(image.Containerizers) > 0 {
		r.Containerizers = image.Containerizers
	}
	return r
}

// Choose returns the containerizer for a task, or "" if none can run it.
func (i *Images) Choose(r Runtime) api.Containerizer {
	for _, c := range r.Containerizers {
		if s := i.Of(c); s.Run && (s.Bridge || !r.Bridge) {
			return c
		}
	}
	return ""
}

// unknownImages is why an agent gets no tasks with images yet.
const unknownImages = "has not reported yet whether it runs container images"

// WhyNot returns what the agent lacks for a task, as a predicate; "" if it can run the task.
func (i *Images) WhyNot(r Runtime) string {
	if i.Choose(r) != "" {
		return ""
	}
	var lacks []string
	for _, c := range r.Containerizers {
		lacks = append(lacks, cmp.Or(i.Of(c).Lacks, unknownImages))
	}
	return strings.Join(slices.Compact(lacks), ", or ")
}

// NoImages returns why no tasks in container images can run on the agent, "" if some can.
func (i *Images) NoImages() string { return i.WhyNot(Runtime{Containerizers: AllContainerizers}) }

// Lacks returns what an agent that runs some images needs to run all.
func (i *Images) Lacks() []string {
	if !i.Mesos.Run && !i.Docker.Run {
		return nil
	}
	return slices.Compact(slices.DeleteFunc([]string{i.Mesos.Lacks, i.Docker.Lacks},
		func(text string) bool { return text == "" }))
}

// SetImageSupport updates which agents run container images.
func (p *Placer) SetImageSupport(support map[string]Images) {
	p.EligibilityChanged = true
	for id, images := range support {
		if a := p.agents[id]; a != nil {
			p.setImages(a, images)
		}
	}
}

func (p *Placer) setImages(a *agent, images Images) {
	if (images.Mesos.Run || images.Docker.Run) && images != a.images { // there may be tasks that fit nowhere else
		if len(a.offers) > 0 {
			p.markFresh(a)
		}
		p.WantsOffers = p.WantsOffers || p.Queued() > 0
	}
	a.images = images
}

// LacksContainerizer reports whether it is certain that no agent runs images with a containerizer.
func (p *Placer) LacksContainerizer(c api.Containerizer) bool {
	return len(p.all) > 0 && !slices.ContainsFunc(p.all, func(a *agent) bool {
		s := a.images.Of(c)
		return s.Run || s.Lacks == ""
	})
}

// Avoids reports whether tasks go to any other agent first, even one without their images.
func (p *Placer) Avoids(agentID string) bool {
	a := p.agents[agentID]
	return a != nil && aversionOf(nil, a) != 0
}

// agentWithImage returns the agent that has a task's image, nil if the task does not fit there now.
func (p *Placer) agentWithImage(cl *Class, id string) *agent {
	if a := p.agents[id]; a != nil && len(a.offers) > 0 && aversionOf(nil, a) == 0 && cl.rejects(a) == fits {
		return a
	}
	return nil
}

func (cl *Class) imageText() string {
	switch len(cl.runtime.Containerizers) {
	case 0:
		return "must have mesos in --containerizers, for a task without an image"
	case 1:
		return fmt.Sprintf("must run container images with the %s containerizer", cl.runtime.Containerizers[0])
	}
	return "must run container images"
}
