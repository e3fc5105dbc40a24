package ui

import (
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// logsPage shows the logs of all tasks of a job. A script reads and follows them. Browsers without scripts
// are sent to the plain page, which has the last lines.
type logsPage struct {
	Job, Path                         string
	Grep, Stream, Instance, Run, From string
	Process                           string
	Processes                         []string     // names of sidecars and hooks
	Query                             template.URL // these filters
	Plain                             bool
	Lines                             []api.JobLogLine
	End                               listEnd
	Why                               string       // the reason why there are no lines
	Part                              *api.RunPart // set if Run belongs to a workflow
}

// plainLines is the number of lines on the plain page.
const plainLines = 200

func (s *Server) addLogPages() {
	s.addPage(jobRoute+"/logs", "logs", func(v *visit) (string, any, error) {
		p := &logsPage{Job: v.job(), Path: pathOf("ui/jobs", v.job()), Grep: v.query("grep"), Stream: v.query("stream"),
			Instance: v.query("instance"),
			Run:      v.query("run"), Process: v.query("process"), Plain: v.query("plain") != ""}
		query := v.r.URL.Query()
		query.Del("plain")
		p.Query = template.URL(query.Encode())
		j, err := v.Job(v.ctx(), v.job())
		if err == nil && j.Spec != nil {
			p.Processes = j.Spec.ProcessNames()
		}
		if isNotFound(err) {
			if past, _ := v.pastTasksOfJob(1); len(past) > 0 { // agents keep the logs of a removed job for a while
				err = nil
			}
		}
		if r := v.findRun(v.job(), p.Run); r != nil {
			p.Part = r.Part
		}
		if err != nil || !p.Plain {
			return "Logs of " + v.job(), p, err
		}
		o, err := v.logFilter()
		if err != nil {
			p.Why = problemText(err)
			return "Logs of " + v.job(), p, nil
		}
		o.Lines = plainLines
		if !o.From.IsZero() {
			o.Lines, p.From = -1, formatInputTime(o.From) // the first lines since then
		}
		log, err := v.ReadJobLog(v.ctx(), v.job(), o)
		if err != nil {
			return "", nil, err
		}
		defer log.Close()
		for len(p.Lines) < plainLines {
			line, err := log.Next()
			if err != nil { // show the lines received so far
				break
			}
			p.Lines = append(p.Lines, *line)
		}
		p.End = cutOff(len(p.Lines) == plainLines,
			fmt.Sprintf("Only %d lines are shown. Download has all.", plainLines))
		if !slices.ContainsFunc(p.Lines, func(l api.JobLogLine) bool { return l.Note == "" }) {
			p.Why = v.emptyLogReason(o)
		}
		return "Logs of " + v.job(), p, nil
	})
	s.router.HandleFunc(jobRoute+"/logs.txt", s.downloadLogs).Methods(http.MethodGet)
	s.router.HandleFunc(jobRoute+"/logs/why", s.explainLogs).Methods(http.MethodGet)
	s.router.PathPrefix("/ui/api/v1/").Methods(http.MethodGet, http.MethodPost).HandlerFunc(s.proxyRead)
}

// logFilter returns the filters in the page's address.
func (v *visit) logFilter() (o client.JobLogOptions, err error) {
	o.Grep, o.Stream, o.Process = v.query("grep"), v.query("stream"), v.query("process")
	for _, text := range formList(v.r.URL.Query(), "instance") {
		n, err := strconv.Atoi(text)
		if err != nil {
			return o, &api.Problem{
				Status: http.StatusUnprocessableEntity,
				Title:  "This filter is not valid",
				Detail: fmt.Sprintf("%q is not an instance: write numbers, separated by commas.", text),
			}
		}
		o.Instances = append(o.Instances, n)
	}
	o.Runs = formList(v.r.URL.Query(), "run")
	o.From, err = parseQueryTime(v.query("from"))
	return o, err
}

// parseQueryTime parses a time in a URL. A time without a zone is in UTC, as the plain page states.
func parseQueryTime(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, &api.Problem{
		Status: http.StatusUnprocessableEntity,
		Title:  "This filter is not valid",
		Detail: fmt.Sprintf("%q is not a time: write it as 2026-11-21T02:00:00Z.", text),
	}
}

// formatInputTime returns the value of a form's field for a time. Scripts show it in the visitor's time zone.
func formatInputTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format("2006-01-02T15:04:05")
}

// proxyRead forwards requests from scripts to the API, for signed-in visitors. It is read-only: all writes are actions.
// A query that is too long for a URL may be sent with POST.
func (s *Server) proxyRead(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err != nil {
		http.Error(w, problemText(err), httpStatus(err))
		return
	}
	req := r.Clone(r.Context())
	if r.Method == http.MethodPost {
		if err := r.ParseForm(); err != nil {
			http.Error(w, "The query cannot be read: "+err.Error(), http.StatusBadRequest)
			return
		}
		req.Method, req.Body, req.ContentLength, req.URL.RawQuery = http.MethodGet, http.NoBody, 0, r.PostForm.Encode()
	}
	req.URL.Path, req.URL.RawPath = strings.TrimPrefix(r.URL.Path, "/ui/api"),
		strings.TrimPrefix(r.URL.RawPath, "/ui/api")
	req.RequestURI = req.URL.RequestURI()
	req.Header = http.Header{"Accept": r.Header["Accept"], "User-Agent": r.Header["User-Agent"],
		"Range": r.Header["Range"], "If-Range": r.Header["If-Range"]}
	if v.session != nil {
		req.Header.Set("Authorization", "Bearer "+v.session.Token)
	}
	s.API.ServeHTTP(w, req)
}

// downloadLogs writes the logs of a job's tasks as text, with the filters of the page.
func (s *Server) downloadLogs(w http.ResponseWriter, r *http.Request) {
	v, err := s.newVisit(r)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	o, err := v.logFilter()
	if err != nil {
		s.fail(w, r, err)
		return
	}
	o.Lines = -1
	log, err := v.ReadJobLog(r.Context(), v.job(), o)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	defer log.Close()
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Content-Disposition", `attachment; filename="`+strings.ReplaceAll(v.job(), "/", "-")+`.log"`)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	for {
		line, err := log.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			panic(http.ErrAbortHandler) // abort, so that an incomplete download does not look complete
		}
		if line.Note == "" {
			fmt.Fprintf(w, "%s %s %s\n", formatLineTime(line.Time), lineSource(line), line.Text())
		}
	}
}

func formatLineTime(at *time.Time) string {
	if at == nil {
		return "-"
	}
	return at.UTC().Format("2006-01-02T15:04:05.0Z")
}

// lineSource returns the instance or run that wrote a line.
func lineSource(l *api.JobLogLine) string {
	if l.Instance != nil {
		return fmt.Sprint(*l.Instance)
	}
	return l.Run
}
