package repository

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// maxProblem is the maximum length of a problem in bytes, and of all that are shown together.
	maxProblem = 8 << 10
	// maxProblemBytes is the maximum size of the problems that are kept with their scopes.
	maxProblemBytes = 24 << 10
)

// anyReader is the scope of problems that concern no job, such as a server that is down.
const anyReader = "*"

// rejection lists the reasons why a commit is not deployed. Each problem has scopes: the team/stage of each job that it
// concerns or names. A reader gets a problem only if they may see all of its scopes.
type rejection struct {
	problems []*record.RepositoryProblem
	size     int
}

// add records a problem, unless the list is full. Without scopes, it may concern any job of the repository.
func (r *rejection) add(scopes []string, text string) {
	p := &record.RepositoryProblem{Text: truncate(text), Scopes: scopes}
	if proto.Size(p) > 2*maxProblem {
		p.Scopes = nil
	}
	if !r.isFull() {
		r.problems, r.size = append(r.problems, p), r.size+proto.Size(p)
	}
}

func (r *rejection) isFull() bool { return r.size >= maxProblemBytes }

func (r *rejection) Error() string { return truncate(strings.Join(problemTexts(r.problems), "\n")) }

// problemTexts returns the texts of problems. One that is listed for several scopes appears once.
func problemTexts(problems []*record.RepositoryProblem) (texts []string) {
	for _, p := range problems {
		texts = append(texts, p.Text)
	}
	return slices.Compact(texts)
}

func truncate(text string) string {
	if len(text) > maxProblem {
		text = text[:maxProblem] + "…"
	}
	return strings.Clone(strings.ToValidUTF8(text, "")) // names of files need not be UTF-8, but records must
}

// waitError lists the conditions that a commit waits for. It does not count as a problem of the repository.
type waitError struct{ rejection }

func waitErrorf(format string, args ...any) error {
	w := new(waitError)
	w.add(nil, fmt.Sprintf(format, args...))
	return w
}

// outcome is the reason why a check has deployed nothing, or the zero value after a success.
type outcome struct {
	waits    bool   // the commit waits for other deploys
	text     string // for readers who see the whole repository, one problem a line
	problems []*record.RepositoryProblem
}

// outcomeOf returns the outcome of a check that ended with err.
func (f *follower) outcomeOf(repo *record.Repository, commit *record.Commit, err error) *outcome {
	var (
		wait     *waitError
		rejected *rejection
		invalid  *config.Error
		other    rejection
	)
	switch {
	case err == nil:
		return new(outcome)
	case errors.As(err, &wait):
		return &outcome{waits: true, text: wait.Error(), problems: wait.problems}
	case errors.As(err, &rejected):
		return &outcome{text: rejected.Error(), problems: rejected.problems}
	case errors.As(err, &invalid):
		f.addInvalid(&other, repo, invalid)
		lines := make([]string, len(invalid.Problems))
		for i, p := range invalid.Problems {
			lines[i] = strings.Join(append([]string{p.String()}, p.Context...), "; ")
		}
		return &outcome{text: truncate(strings.Join(lines, "\n")), problems: other.problems}
	case commit == nil:
		other.add([]string{anyReader}, err.Error())
	default:
		other.add(nil, err.Error())
	}
	return &outcome{text: other.Error(), problems: other.problems}
}

// addInvalid adds the problems in job files, without their context, which names other jobs and their files. A problem
// in a template is added for each team and stage that it affects.
func (f *follower) addInvalid(dst *rejection, repo *record.Repository, invalid *config.Error) {
	for _, p := range invalid.Problems {
		text, named := p.String(), f.scopesInText(p.String())
		var affected []string
		for _, job := range p.Jobs() {
			if scope := scopeOf(job); f.isInScope(scope) {
				affected = append(affected, scope)
			}
		}
		for _, scope := range sortedUnion(affected) {
			dst.add(sortedUnion([]string{scope}, named), text)
		}
		if len(affected) > 0 {
			continue
		}
		if scopes := scopesInFile(repo, p.File); len(scopes) > 0 && len(p.Jobs()) == 0 {
			dst.add(sortedUnion(scopes, named), text)
		} else {
			dst.add(nil, text)
		}
	}
}

// newRejection returns the error for a problem of the given jobs.
func (f *follower) newRejection(jobs []config.Job, text string) error {
	r := new(rejection)
	r.add(f.scopesOf(jobs, text), text)
	return r
}

// scopeOf returns the team/stage of a job, or "" if its name is not valid.
func scopeOf(job string) string {
	if _, _, _, err := api.ParseJobKey(job); err != nil {
		return ""
	}
	return api.JobKey(job).Scope()
}

// isInScope reports whether the repository deploys to a team/stage.
func (f *follower) isInScope(scope string) bool {
	team, stage, ok := strings.Cut(scope, "/")
	return ok && f.MayDeploy(team) && f.Follows(stage)
}

// scopesOf returns the scopes of a problem of some jobs.
func (f *follower) scopesOf(jobs []config.Job, text string) []string {
	scopes := f.scopesInText(text)
	for i := range jobs {
		scopes = append(scopes, scopeOf(jobs[i].Spec.Job))
	}
	return sortedUnion(scopes)
}

// namesWithSlashes matches names of jobs, instances and secrets, and paths of files.
var namesWithSlashes = lazyregexp.New(`[\w.-]+(/[\w.-]+){2,}`)

// scopesInText returns the scopes of the jobs that a message names. The API words its messages for the repository, so
// they reveal nothing outside of its teams and stages.
func (f *follower) scopesInText(text string) (scopes []string) {
	for _, name := range namesWithSlashes().FindAllString(truncate(text), -1) {
		parts := strings.SplitN(name, "/", 3)
		isFile := path.Ext(name) == ".yaml" || path.Ext(name) == ".yml"
		if scope := parts[0] + "/" + parts[1]; !isFile && f.isInScope(scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// scopesInFile returns the scopes of the jobs that were last deployed from a file.
func scopesInFile(repo *record.Repository, file string) (scopes []string) {
	for _, j := range repo.Jobs {
		if j.File == file {
			scopes = append(scopes, scopeOf(j.Job))
		}
	}
	return sortedUnion(scopes)
}

func sortedUnion(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
