package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// A replacement needs no server for the images and artifacts that its agent has cached. A stop that counts on those
// copies must also send the replacement there.

func imageDigests(spec *api.Spec) (digests []string) {
	for _, p := range spec.InImages() {
		digests = append(digests, api.ImageDigest(*p.Image))
	}
	return digests
}

// artifactDigests omits the files of agents, which nobody downloads.
func artifactDigests(spec *api.Spec) (digests []string) {
	for _, a := range spec.Artifacts {
		if !strings.HasPrefix(a.URI, "file:") {
			digests = append(digests, a.SHA256)
		}
	}
	return digests
}

// hasDownloads reports whether a class has images or artifacts that agents cache.
func (cl *class) hasDownloads() bool {
	return cl.spec.NeedsImages() || len(artifactDigests(cl.spec)) > 0
}

// copiesFor returns the digests that the agent of old's replacement is known to have. agent is where that would start,
// or "" for old's own.
func (sv *services) copiesFor(old *task, next *class, agent string) map[string]bool {
	if !next.hasDownloads() {
		return nil
	}
	s := old.job.slot(old.rec.Instance)
	if t := s.onVersion(next.version()); t != nil && t != old && t.launched() {
		return sv.copiesOn(t.rec.Agent, next, slices.Concat(s.live, s.ended))
	}
	agent = cmp.Or(agent, old.rec.Agent)
	mayGoElsewhere := !old.isPinned() && (!prefersSameAgents(old.class, next) || sv.placer.Avoids(agent))
	if mayGoElsewhere {
		return nil
	}
	return sv.copiesOn(agent, next, slices.Concat(s.live, s.ended))
}

func prefersSameAgents(a, b *class) bool {
	return a.spec.Spread == b.spec.Spread && slices.Equal(a.spec.Prefer, b.spec.Prefer)
}

// agentWithCopies returns the agent that the stop of an instance's last version has counted on for its copies, or "".
func (sv *services) agentWithCopies(s *slot, next *class) string {
	if !next.hasDownloads() {
		return ""
	}
	old := s.predecessor()
	if old == nil || old.class.version() == next.version() || !prefersSameAgents(old.class, next) {
		return ""
	}
	agent := cmp.Or(old.rec.GetHeldAgent(), old.rec.Agent)
	copies := sv.copiesOn(agent, next, slices.Concat(s.live, s.ended))
	isCopied := func(digest string) bool { return copies[digest] }
	savesFromFailure := func(digest string) bool { return copies[digest] && next.preflights.HasFailed(digest) }
	for _, digests := range [][]string{imageDigests(next.spec), artifactDigests(next.spec)} {
		hasSkippedCheck := len(digests) > 0 && len(slices.DeleteFunc(slices.Clone(digests), isCopied)) == 0
		if hasSkippedCheck || slices.ContainsFunc(digests, savesFromFailure) {
			return agent
		}
	}
	return ""
}

// copiesOn returns digests that are known to have run on an agent, in a form that a task of a class can use. The
// earlier tasks of its instance show that also to a new leader. Once they have expired, a stop only asks the servers.
func (s *state) copiesOn(agent string, cl *class, earlier []*task) map[string]bool {
	copies := map[string]bool{}
	for _, digest := range imageDigests(cl.spec) {
		copies[digest] = s.placer.HasRunImage(agent, digest)
	}
	for _, digest := range artifactDigests(cl.spec) {
		copies[digest] = s.placer.HasRunArtifact(agent, cl.spec, digest)
	}
	for _, t := range earlier {
		if t.class == nil || t.rec.Agent != agent || t.rec.RunningAt == 0 {
			continue
		}
		digests := imageDigests(t.class.spec)
		if sharesCache := t.class.spec.User == cl.spec.User; sharesCache {
			digests = append(digests, artifactDigests(t.class.spec)...)
		}
		for _, digest := range digests {
			copies[digest] = true
		}
	}
	return copies
}
