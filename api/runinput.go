package api

// MaxRunsInput is the most bytes of parameters and variables that the runs of one request or command may have together.
const MaxRunsInput = 8 << 20

// InputSize returns the bytes of a run's parameters and variables, which count against MaxRunsInput.
func (r NewRun) InputSize() (n int) {
	for _, texts := range []map[string]string{r.Parameters, r.Env} {
		for name, text := range texts {
			n += len(name) + len(text)
		}
	}
	return n
}
