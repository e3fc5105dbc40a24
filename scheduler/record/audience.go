package record

import (
	"slices"
	"strings"
)

// Audience defines who may see an event of a repository, besides readers who see all jobs.
type Audience struct {
	// Teams lists the teams that a reader must all be able to see. If empty, the event is only for readers who see all
	// jobs.
	Teams []string
	// Stages in which the reader must see them; none for all.
	Stages []string
	// Excerpt marks one team's excerpt of another event. Readers who see all jobs get the full event instead.
	Excerpt bool
}

// Entries of Event.About that are not teams. Neither can be the name of one.
const (
	stagePrefix   = "stage:"
	excerptMarker = ":excerpt"
)

// About returns the value of Event.About for an audience.
func (a Audience) About() []string {
	about := slices.Clone(a.Teams)
	for _, stage := range a.Stages {
		about = append(about, stagePrefix+stage)
	}
	if a.Excerpt {
		about = append(about, excerptMarker)
	}
	return about
}

// AudienceOf returns the audience of an event of a repository.
func AudienceOf(e *Event) (a Audience) {
	for _, entry := range e.About {
		switch stage, isStage := strings.CutPrefix(entry, stagePrefix); {
		case isStage:
			a.Stages = append(a.Stages, stage)
		case entry == excerptMarker:
			a.Excerpt = true
		default:
			a.Teams = append(a.Teams, entry)
		}
	}
	return a
}
