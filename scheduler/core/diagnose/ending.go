package diagnose

import (
	"fmt"
	"regexp"

	"github.com/perigee-sched/perigee/api/plain"
)

// Executors report the last output of a process and the failure of a check only as text, and outlive upgrades of the
// scheduler. This file is the only reader of that text. Callers show a message that it does not know as it is.

// exitText matches how a process has ended. Its groups are the signal and the hint.
const exitText = `(?:exited with status \d+|killed by (\w+(?: \d+)?))( \([^)]*\))?`

var (
	exitPattern  = regexp.MustCompile(`^(?:` + exitText + `)?$`)
	checkPattern = regexp.MustCompile(`^(?:unhealthy|not healthy within)\b.*?(?:, last|immediately): (.*)`)
	quotePattern = regexp.MustCompile(`; its last (?:line|error) on std(?:out|err): `)

	// These differ between tasks that fail for the same reason.
	timestampPattern = regexp.MustCompile(
		`^\[?\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z| ?[-+]\d\d:?\d\d)?\]? +`)
	runTimePattern = regexp.MustCompile(`(` + exitText + `) after \d[\d.hmsµn]*`)
	addressPattern = regexp.MustCompile(`^(GET )https?://[^/ ]+|^(connect) to \S+:\d+|^(gRPC) \S+:\d+`)
)

// maxQuote limits a quoted line of output, in bytes.
const maxQuote = 200

// ending is how a process has ended, according to its executor.
type ending struct {
	isExit bool   // it has ended by itself, and the executor has found nothing else, such as a full disk
	signal string // that killed it, or ""
	hint   string // the meaning of its status or signal, as " (command not found)", or ""
	check  string // the last failure of the health check for which it was stopped, or ""
	output string // the line that most likely explains the failure, or ""
}

func parseEnding(message string) (e ending) {
	message = plain.Line(message) // older executors quote output with its colors
	message = withoutRunTimes(message)
	quotes := quotePattern.FindAllStringSubmatchIndex(message, 2)
	summary := message
	if len(quotes) > 0 {
		summary, e.output = message[:quotes[0][0]], message[quotes[0][1]:]
	}
	if len(quotes) == 2 { // of stdout and of stderr: either may have the error
		stdout, stderr := message[quotes[0][1]:quotes[1][0]], message[quotes[1][1]:]
		e.output = stdout + " … " + withoutTimestamp(stderr)
	}
	if match := exitPattern.FindStringSubmatch(summary); match != nil {
		e.isExit, e.signal, e.hint = true, match[1], match[2]
	}
	if match := checkPattern.FindStringSubmatch(summary); match != nil {
		e.check = match[1]
	}
	e.output = plain.OneLine(withoutTimestamp(e.output), maxQuote)
	return e
}

// describeExit returns a sentence about a process that has ended by itself.
func (e ending) describeExit(process string, status int) string {
	text := fmt.Sprintf("%s exited with status %d%s", process, status, e.hint)
	if e.signal != "" {
		text = process + " was killed by " + e.signal + e.hint
	}
	if e.output != "" {
		text += `: "` + e.output + `"`
	}
	return text + "."
}

func withoutTimestamp(line string) string { return timestampPattern.ReplaceAllString(line, "") }

func withoutRunTimes(message string) string { return runTimePattern.ReplaceAllString(message, "$1") }

func withoutAddress(failure string) string {
	return addressPattern.ReplaceAllString(failure, "$1$2$3")
}
