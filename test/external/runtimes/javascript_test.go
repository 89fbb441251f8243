package runtimes

import "slices"

func javascriptHosts() []host { return slices.Concat(javascriptRuntimes(), javascriptTools()) }

// program returns a row whose command is one process.
func program(name, environment, command string) row {
	return row{name: name, environment: environment, command: command, traits: single}
}

func javascriptRuntimes() []host {
	const files = ` --allow-fs-read="$PWD" --allow-fs-write="$PWD" app.mjs`
	refused := func(name, command, remedy string) row {
		return row{name: name, environment: "node-newest", command: command, refusal: remedy}
	}
	return []host{{
		name: "Node", title: "Node.js: `import`, `require`, worker threads and `cluster`",
		packages: []string{"nodejs"},
		rows: []row{
			program("newest-import", "node-newest", "node app.mjs"),
			program("newest-require", "node-newest", "node app.cjs"),
			program("worker_threads", "node-newest", "node workers.mjs"),
			{name: "cluster", environment: "node-newest", command: "node cluster.mjs"},
		},
	}, {
		name: "permission", title: "`node --permission`",
		packages: []string{"nodejs"},
		setting:  "`--allow-net`, and `--allow-fs-read` for any configuration or credential file",
		rows: []row{
			program("newest", "node-newest", "node --permission --allow-net"+files),
			refused("no-network", "node --permission"+files, "--allow-net"),
			refused("no-endpoints", "env -u LOCKD_ENDPOINTS node --permission --allow-net"+files, "give the endpoints"),
		},
	}, {
		name: "Bun", title: "Bun",
		packages: []string{"bun"},
		rows:     []row{program("oldest", "bun-oldest", "bun app.mjs"), program("newest", npm, "bun app.mjs")},
	}, {
		name: "Deno", title: "Deno",
		packages: []string{"deno"},
		setting:  "`--allow-net --allow-env --allow-sys`, and `--allow-read` for any configuration or credential file",
		rows: []row{
			program("import", "deno", "deno run --allow-net --allow-env --allow-sys --allow-read=. --allow-write=. app.mjs"),
		},
	}}
}

func javascriptTools() []host {
	built := func(name, build, command string) row {
		return row{name: name, environment: "node-newest", build: build, command: command, traits: single}
	}
	const (
		tsc = `tsc --module node16 --strict --typeRoots "$TOOLS/@types" --types node typed.ts`
		// A bundle must work without the package. The journal's require calls cannot be in an ES
		// module, so it stays outside.
		esbuild = "esbuild --bundle --platform=node --external:./journal.cjs "
		alone   = " && rm -r node_modules"
	)
	return []host{{
		name: "Jest", title: "Jest, in its default setup",
		packages: []string{"jest"},
		rows:     []row{program("default", "node-newest", "jest jest.test.js")},
	}, {
		name: "Vitest", title: "Vitest",
		packages: []string{"vitest"},
		rows:     []row{program("default", "node-newest", "vitest run --globals vitest.test.mjs")},
	}, {
		name: "TypeScript", title: "`tsc --module node16`",
		packages: []string{"typescript"},
		rows:     []row{built("node16", tsc, "node --no-experimental-require-module typed.js")},
	}, {
		name: "esbuild", title: "esbuild: CommonJS and ES module bundles",
		packages: []string{"esbuild"},
		setting:  "`--platform=node`",
		rows: []row{
			built("cjs", esbuild+"--format=cjs --outfile=bundle.cjs app.cjs"+alone, "node bundle.cjs"),
			built("esm", esbuild+"--format=esm --outfile=bundle.mjs app.mjs"+alone, "node bundle.mjs"),
		},
	}}
}
