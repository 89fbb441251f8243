package main

// stuckLogFaults let somebody wait for a log that cannot be written.
func stuckLogFaults() []fault {
	const queue, program, property = "./internal/logqueue", "./cmd/lockd", "a log that cannot be written stops nobody"
	return []fault{
		{
			name: "stuck log: a client logs where it renews its session and ends contexts", property: "S8: a client gives up a lock before another can get it",
			file: "internal/logqueue/handler.go", old: "h.queue.add(line{to: h.to, ctx: context.WithoutCancel(ctx), record: now})", new: "_ = h.to.Handle(ctx, now)",
			pkg: client, test: "TestStuckLog",
		},
		{
			name: "stuck log: a node waits for its log before it leads", property: property,
			file: "cluster/config.go", old: "logqueue.New(c.Logger)", new: "cmp.Or(c.Logger, logqueue.New(nil))",
			pkg: "./cluster", test: "TestStuckLog",
		},
		{
			name: "stuck log: lines wait without a bound", property: property,
			file: "internal/logqueue/queue.go", old: "n >= linesMax", new: "n < 0",
			pkg: queue, test: "TestFullLog",
		},
		{
			name: "stuck log: a value is logged as it is when the line is written", property: "the log says what was true",
			file: "internal/logqueue/handler.go", old: "now.AddAttrs(resolved(a))", new: "now.AddAttrs(a)",
			pkg: queue, test: "TestValuesOfTheCall",
		},
		{
			name: "stuck log: the last words of a program wait to be read", property: property,
			file: "internal/logqueue/writer.go", old: "w.lines.Handle(", new: "plain{w.To}.Handle(",
			pkg: program, test: "TestStuckStandardError",
		},
		{
			name: "stuck log: a node applies nothing until its journal is written", property: property,
			file: "cmd/lockd/internal/serve/journal.go", old: "journalPause = time.Second", new: "journalPause = 1000 * time.Hour",
			pkg: "./cmd/lockd/internal/serve", test: "TestStuckJournal",
		},
		{
			name: "stuck log: a node does not end before its audit log is written", property: property,
			file: "transport/access/audit.go", old: "auditCloseMax = time.Second", new: "auditCloseMax = time.Hour",
			pkg: "./transport/access", test: "TestStuckAudit",
		},
	}
}
