package placement

import "slices"

// HasRunImage reports whether this leader has seen a task run on an agent in the image with a digest.
func (p *Placer) HasRunImage(agentID, digest string) bool {
	return slices.Contains(p.cachedOn[digest], p.agents[agentID])
}
