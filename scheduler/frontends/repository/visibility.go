package repository

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// hiddenProblems stands for all problems that a reader may not see.
const hiddenProblems = "there are problems in jobs or files that you may not see: " +
	"ask somebody who sees all teams and " +
	"stages of the repository"

// visibility is how much of one repository a reader may see.
type visibility struct {
	reader *access.Principal // nil sees all jobs of the cluster
	all    bool              // whether the reader sees all teams and stages of the repository
}

func visibilityOf(reader *access.Principal, s *config.Repository) visibility {
	return visibility{reader, reader == nil || reader.MayAll(access.Viewer, s.Teams, s.Stages)}
}

// canSeeScope reports whether the reader sees the jobs of a team/stage.
func (v visibility) canSeeScope(scope string) bool {
	team, stage, _ := strings.Cut(scope, "/")
	return v.reader == nil || scope == anyReader || v.reader.May(access.Viewer, team, stage)
}

// canSeePool reports whether the reader sees a job that could use a pool.
func (v visibility) canSeePool(name string, stages []string) bool {
	team, _, _ := strings.Cut(name, "/")
	return v.reader == nil || v.reader.MayAny(access.Viewer, []string{team}, stages)
}

// filterProblems returns the lines that the reader gets for a failure, and whether any of them is a real problem. text
// is the unfiltered message.
func (v visibility) filterProblems(
	text string, problems []*record.RepositoryProblem,
) (lines []string, anyVisible bool) {
	if v.all {
		return strings.Split(text, "\n"), true
	}
	visible := slices.DeleteFunc(slices.Clone(problems), func(p *record.RepositoryProblem) bool {
		return len(p.Scopes) == 0 ||
			slices.ContainsFunc(p.Scopes, func(scope string) bool { return !v.canSeeScope(scope) })
	})
	if len(visible) == 0 {
		return []string{hiddenProblems}, false
	}
	lines = strings.Split(truncate(strings.Join(problemTexts(visible), "\n")), "\n")
	if len(problemTexts(visible)) < len(problemTexts(problems)) {
		lines = append(lines, hiddenProblems)
	}
	return lines, true
}

// newEvents returns the events of a type, or none for "". A repository of several teams has one event for readers who
// see all jobs, and an excerpt for each team: webhooks belong to teams, and get events as they are stored.
func (f *follower) newEvents(repo *record.Repository, eventType string) []*record.Event {
	if eventType == "" {
		return nil
	}
	commit := repo.Commit
	if repo.Problem != "" {
		commit = repo.Failing
	}
	full := &record.Event{Type: eventType, Object: f.Name, Reason: repo.Problem, Message: describeCommit(commit)}
	if len(f.Teams) == 1 && f.Teams[0] != api.AllTeams {
		full.About = record.Audience{Teams: f.Teams, Stages: f.Stages}.About()
		return []*record.Event{full}
	}
	events := []*record.Event{full}
	for _, team := range f.owners(repo) {
		audience := record.Audience{Teams: []string{team}, Stages: f.Stages, Excerpt: true}
		e := &record.Event{Type: eventType, Object: f.Name, About: audience.About()}
		if commit != nil {
			e.Message = fmt.Sprintf("%.8s", commit.Id)
		}
		if repo.Problem != "" {
			reader := &access.Principal{Grants: []access.Grant{{Role: access.Viewer, Team: team, Stages: f.Stages}}}
			lines, anyVisible := visibility{reader: reader}.filterProblems(repo.Problem, repo.Problems)
			e.Reason = strings.Join(lines, "\n")
			if anyVisible {
				e.Message = full.Message
			}
		}
		events = append(events, e)
	}
	return events
}

// owners returns the teams that get the events of the repository.
func (f *follower) owners(repo *record.Repository) []string {
	teams := slices.Clone(f.Teams)
	for _, j := range repo.Jobs {
		if team := api.JobKey(j.Job).Team(); f.MayDeploy(team) {
			teams = append(teams, team)
		}
	}
	return slices.DeleteFunc(sortedUnion(teams), func(team string) bool { return team == api.AllTeams })
}
