package api

import (
	"fmt"
	"slices"
)

// VolumeOpening identifies the start of a spec on a persistent volume. The volume records the last one.
type VolumeOpening struct {
	// Digest of the spec, without the fields that change in place. It differs from the digest of the deploy.
	Digest string `json:"digest"`
	Deploy uint32 `json:"deploy"` // number of the deploy
}

// Refusal says why no other spec starts on a volume after an opening that the scheduler does not know, as a predicate.
func (o VolumeOpening) Refusal(volume string) string {
	return fmt.Sprintf("was last opened by deploy %d, which the scheduler does not know of, as after a restore; "+
		"deploy that spec again, or if the job's spec can read its data, run `perigee volume accept %s`",
		o.Deploy, volume)
}

// KnownOpenings has the openings of a volume that a scheduler knows of.
type KnownOpenings struct {
	// Started is the digest of the last spec that is known to have started a process on the volume.
	Started string `json:"started,omitempty"`
	// Launched has those that may have happened. The deploy counts too: a spec that is deployed again after a restore,
	// and never starts, must not pass for the lost deploy that did.
	Launched []VolumeOpening `json:"launched,omitempty"`
	// Stale means that the last task was of a release that records no openings, so the volume's record says nothing.
	Stale bool `json:"stale,omitempty"`
}

// Allows reports whether a spec with a digest may follow the last opening of a volume.
func (k KnownOpenings) Allows(digest string, last VolumeOpening) bool {
	return k.Stale || last.Digest == digest || last.Digest == k.Started || slices.Contains(k.Launched, last)
}
