package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// eachRow is a run in the file of --each.
type eachRow struct {
	values map[string]string // by column
	source string            // FILE:LINE
}

// readEach returns the parameters of the runs that --each describes. arg is NAME=FILE, for a file with a value on each
// line, or FILE, for a CSV table whose first line names the parameters.
func readEach(arg string, in io.Reader) (rows []eachRow, skipped int, err error) {
	name, file, perLine := strings.Cut(arg, "=")
	if !perLine {
		file = arg
	}
	var data []byte
	if file == "-" {
		file = "stdin"
		data, err = io.ReadAll(in)
	} else {
		data, err = os.ReadFile(file)
	}
	if err != nil {
		return nil, 0, usageErrorf("--each: %v", err)
	}
	if data, err = strict.ToUTF8(data); err != nil {
		return nil, 0, usageErrorf("--each %s: %v", arg, err)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	if perLine {
		for i, line := range strings.Split(text, "\n") {
			if !isBlank(line) {
				rows = append(rows, eachRow{map[string]string{name: line}, fmt.Sprintf("%s:%d", file, i+1)})
			}
		}
	} else if rows, skipped, err = readTable(file, text); err != nil {
		return nil, 0, usageErrorf("--each %s: %v", arg, err)
	}
	if len(rows) == 0 {
		return nil, 0, usageErrorf("--each %s: the file describes no runs", arg)
	}
	return rows, skipped, nil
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
			if err := own.Set(name, withDecimalPoint(value)); err != nil {
				return run, fmt.Errorf("%s: %s: %w", row.source, column, err)
			}
		}
	}
	run.Parameters, run.Resources = parameters, own.Or(run.Resources)
	return run, nil
}

// startEach starts the runs that --each describes.
func startEach(ctx context.Context, a *app, c *client.Client, job string, run api.NewRun, f runFlags) error {
	rows, skipped, err := readEach(f.each, a.In)
	if err != nil {
		return err
	}
	if skipped > 0 {
		a.warn("--each: skipped " + english.Count(skipped, "row") + " without values")
	}
	normalizeFloats(ctx, c, job, rows)
	isNewGroup := run.Group == ""
	if isNewGroup {
		run.Group = defaultRunGroupName(a.now())
	}
	runs := make([]api.NewRun, len(rows))
	for i, row := range rows {
		if runs[i], err = row.newRun(run); err != nil {
			return usageErrorf("--each: %v", err)
		}
	}
	ctx, cancel := withOptionalTimeout(ctx, f.timeout)
	defer cancel()
	if err := checkAllRuns(ctx, c, job, runs); err != nil {
		return locateRows(err, rows, 0)
	}
	ids, warnings, err := c.StartManyRunsWithWarnings(ctx, job, runs, client.WriteOptions{})
	a.output.warn(warnings...)
	if err != nil {
		return locateRows(err, rows, len(ids))
	}
	watch := newRunGroupWatch(a.output, c, job, run.Group)
	if isNewGroup {
		watch.members = ids
	}
	err = watch.reportStarted(ctx, ids, f.wait)
	return explainTimeout(err, ctx, "the runs of group %s have not finished after %s; they continue",
		run.Group, f.timeout)
}

// checkAllRuns rejects the first invalid run, if the runs need several requests. The scheduler checks only one request
// at a time, and would have started the runs before it.
func checkAllRuns(ctx context.Context, c *client.Client, job string, runs []api.NewRun) error {
	if len(runs) <= api.MaxRunsPerCall {
		return nil
	}
	j, err := c.Job(ctx, job)
	if isRejection(err) || err == nil && j.Spec == nil {
		return nil // the request for the runs reports what applies to it
	}
	if err != nil {
		return err
	}
	spec := j.Spec.WithDefaultsOf(j.Defaults)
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

// normalizeFloats replaces decimal commas in the values of float parameters. Other values are text, and stay as they are.
func normalizeFloats(ctx context.Context, c *client.Client, job string, rows []eachRow) {
	parameters := sync.OnceValue(func() map[string]api.Parameter {
		j, err := c.Job(ctx, job)
		if err != nil || j.Spec == nil {
			return nil // the scheduler rejects a float with a comma
		}
		return j.Spec.Parameters
	})
	for _, row := range rows {
		for column, value := range row.values {
			number := withDecimalPoint(value)
			if number != value && parameters()[column].Type == api.ParameterFloat {
				row.values[column] = number
			}
		}
	}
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
				return joinNonEmpty(": ", pending[n].source, text[len(match[0]):])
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
			started, len(rows), pending[0].source, problem.Detail)
	}
	return problem
}
