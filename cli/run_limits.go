package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
)

// `perigee run` checks its limits while it reads, since input far beyond them would not fit into memory.

// maxEachRows is the most rows in the file of --each. It is well above the default of limits.pending.
const maxEachRows = 250_000

var errTooManyRows = fmt.Errorf("it has more than %d rows: split it, and start each part with the same --group",
	maxEachRows)

// readEachFile returns the content of a file, or of stdin for "-". It reads no further than api.MaxRunsInput.
func readEachFile(file string, stdin io.Reader) ([]byte, error) {
	in := stdin
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer opened.Close()
		in = opened
	}
	data, err := io.ReadAll(io.LimitReader(in, api.MaxRunsInput+1))
	if len(data) > api.MaxRunsInput {
		return nil, fmt.Errorf(
			"it is larger than the limit of %d MiB: split it, and start each part with the same --group",
			api.MaxRunsInput>>20)
	}
	return data, err
}

// checkInputOfCopies rejects count copies of a run if they exceed api.MaxRunsInput.
func checkInputOfCopies(run api.NewRun, count int) error {
	if size := run.InputSize(); size*count > api.MaxRunsInput {
		return tooMuchInput(count, api.MaxRunsInput/size)
	}
	return nil
}

// tooMuchInput returns the error for runs of which only the first fit into api.MaxRunsInput.
func tooMuchInput(runs, fit int) error {
	return exit.Usagef("the parameters and variables of %d runs exceed the limit of %d MiB together: "+
		"start at most %d with one command", runs, api.MaxRunsInput>>20, fit)
}
