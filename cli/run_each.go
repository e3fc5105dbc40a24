package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// eachRow is a run in the file of --each.
type eachRow struct {
	values     map[string]string // by column
	file       string
	line       int
	followsGap bool // see eachTable.isAtGap
}

func (row eachRow) source() string { return fmt.Sprintf("%s:%d", row.file, row.line) }

// loadEach reads the file of --each. arg is NAME=FILE, for a file with a value on each line, or FILE, for a CSV table
// whose first line names the parameters.
func loadEach(arg string, in io.Reader) (*eachTable, error) {
	t := &eachTable{file: arg}
	if name, file, isList := strings.Cut(arg, "="); isList {
		t.listName, t.file = name, file
	}
	data, err := readEachFile(t.file, in)
	if err != nil {
		return nil, err
	}
	if data, err = strict.ToUTF8(data); err != nil {
		return nil, err
	}
	if t.file == "-" {
		t.file = "stdin"
	}
	t.text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	return t, nil
}

// warnings returns what parse has skipped.
func (t *eachTable) warnings() (all []string) {
	if t.emptyRows > 0 {
		all = append(all, "--each: skipped "+english.Count(t.emptyRows, "row")+" without values")
	}
	if n := len(t.extraHeaders); n > 0 {
		line := t.extraHeaders[0]
		all = append(all, fmt.Sprintf(
			"--each: skipped %s, the first in line %d, %s; --accept-row %d would start a run for it",
			english.Count(n, "header"), line, t.quote(line), line))
	}
	return all
}

// newRuns returns the run of each row.
func (t *eachTable) newRuns(common api.NewRun) (runs []api.NewRun, err error) {
	runs = make([]api.NewRun, len(t.rows))
	size := 0
	for i, row := range t.rows {
		if runs[i], err = row.newRun(common); err != nil {
			return nil, exit.Usagef("--each: %v", err)
		}
		if size += runs[i].InputSize(); size > api.MaxRunsInput {
			return nil, tooMuchInput(len(runs), i)
		}
	}
	return runs, nil
}

// newRun returns the run of a row. Its values replace those of the flags, except for empty resources.
func (row eachRow) newRun(run api.NewRun) (api.NewRun, error) {
	parameters := map[string]string{}
	maps.Copy(parameters, run.Parameters)
	var own api.RunResources
	for _, column := range slices.Sorted(maps.Keys(row.values)) {
		name, isResource := strings.CutPrefix(column, resourcePrefix) // the names of parameters have no dots
		switch value := row.values[column]; {
		case !isResource:
			parameters[column] = value
		case strings.TrimSpace(value) != "":
			if err := own.Set(name, value); err != nil {
				return run, fmt.Errorf("%s: %s: %w", row.source(), column, err)
			}
		}
	}
	run.Parameters, run.Resources = parameters, own.Or(run.Resources)
	return run, nil
}

// startEach starts the runs that --each describes.
func startEach(ctx context.Context, a *app, c *client.Client, job string, run api.NewRun, f runFlags) error {
	table, err := loadEach(f.each, a.In)
	if err != nil {
		return exit.Usagef("--each %s: %v", f.each, err)
	}
	ctx, cancel := await.WithTimeout(ctx, f.timeout)
	defer cancel()
	spec, err := specForRuns(ctx, c, job)
	if err != nil {
		return err
	}
	if spec != nil {
		table.parameters = spec.Parameters
	}
	table.accepted = f.acceptRows
	if err := table.parse(); err != nil {
		return exit.Usagef("--each %s: %v", f.each, err)
	}
	a.output.warn(table.warnings()...)
	rows := table.rows
	if run.Group == "" {
		run.Group = defaultRunGroupName(a.now())
	}
	runs, err := table.newRuns(run)
	if err != nil {
		return err
	}
	if err := checkAllRuns(spec, runs); err != nil {
		return locateRows(err, rows, 0)
	}
	ids, warnings, err := c.StartManyRunsWithWarnings(ctx, job, runs, client.WriteOptions{})
	a.output.warn(warnings...)
	if err != nil {
		return locateRows(err, rows, len(ids))
	}
	err = newRunGroupWatch(a.output, c, job, run.Group).reportStarted(ctx, ids, f.wait)
	return await.ExplainTimeout(err, ctx, "the runs of group %s have not finished after %s; they continue",
		run.Group, f.timeout)
}

// specForRuns returns the spec of a job. It returns nil if the scheduler rejects the request, since the request for the
// runs then reports what applies to it.
func specForRuns(ctx context.Context, c *client.Client, job string) (*api.Spec, error) {
	j, err := c.Job(ctx, job)
	if isRejection(err) || err == nil && j.Spec == nil {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return new(j.Spec.WithDefaultsOf(j.Defaults)), nil
}

// checkAllRuns rejects the first invalid run, if the runs need several requests. The scheduler checks only one request
// at a time, and would have started the runs before it. spec may be nil.
func checkAllRuns(spec *api.Spec, runs []api.NewRun) error {
	if spec == nil || len(runs) <= api.MaxRunsPerCall {
		return nil
	}
	for i, run := range runs {
		_, problems := spec.BindParameters(run.Parameters)
		problems = append(problems, spec.CheckRunResources(run.Resources)...)
		for k := range problems {
			problems[k].Location = fmt.Sprintf("runs[%d].%s", i, problems[k].Location)
		}
		if len(problems) > 0 {
			return &api.Problem{Status: http.StatusUnprocessableEntity, Errors: problems,
				Detail: "a row is invalid, so no run was started"}
		}
	}
	return nil
}

// runLocation matches the location of a run in a request.
var runLocation = lazyregexp.New(`^(?:body\.)?runs\[(\d+)\]\.?`)

// locateRows rewrites an API error to name lines of the file. started is the number of rows that earlier requests had
// submitted successfully.
func locateRows(err error, rows []eachRow, started int) error {
	var problem *api.Problem
	if !errors.As(err, &problem) {
		return err
	}
	pending := rows[min(started, len(rows)-1):]
	locate := func(text string) string {
		if match := runLocation().FindStringSubmatch(text); match != nil {
			if n, err := strconv.Atoi(match[1]); err == nil && n < len(pending) {
				return joinNonEmpty(": ", pending[n].source(), text[len(match[0]):])
			}
		}
		return text
	}
	problem.Detail = locate(problem.Detail)
	for i, field := range problem.Errors {
		problem.Errors[i].Location = locate(field.Location)
	}
	if started > 0 {
		problem.Detail = fmt.Sprintf("%d of %d runs were started, but none from %s on: %s",
			started, len(rows), pending[0].source(), problem.Detail)
	}
	return problem
}
