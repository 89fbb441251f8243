package runtimes

import "slices"

func pythonHosts() []host { return slices.Concat(pythonServers(), pythonRuntimes()) }

const (
	uwsgi    = " --master --processes 3 --need-app --disable-logging --http-socket 127.0.0.1:$PORT --module app"
	gunicorn = "gunicorn --workers 3 --timeout 600 --bind 127.0.0.1:$PORT "
	uvicorn  = "uvicorn --workers 3 --timeout-worker-healthcheck 600 --no-access-log --port $PORT "
	celery   = "celery -b $BROKER -A celery_app worker --without-mingle --without-gossip -n $$ "
)

func pythonServers() []host {
	const forkHooks = " --py-call-uwsgi-fork-hooks"
	web := func(name, command string, traits trait) row {
		return row{name: name, environment: "web", command: command, traits: traits}
	}
	worker := func(class, flags string, traits trait) []row {
		command := gunicorn + "app --worker-class " + class + flags
		return []row{web(class, command, traits), web(class+"-preload", command+" --preload", traits|preloads)}
	}
	return []host{{
		name: "uWSGI", title: "uWSGI: prefork, `--threads`, `--lazy-apps`",
		packages: []string{"uwsgi", "uwsgi-core"},
		setting:  "`--enable-threads` before 2.0.27; `--py-call-uwsgi-fork-hooks` or `--lazy-apps` to use a lock during import",
		rows: []row{
			web("prefork", "uwsgi"+forkHooks+uwsgi, preloads),
			web("prefork-unused", "uwsgi"+uwsgi, 0), // the master creates the client, but never connects
			web("threads", "uwsgi --threads 4"+forkHooks+uwsgi, preloads),
			web("lazy-apps", "uwsgi --lazy-apps"+uwsgi, 0),
			web("lazy-apps-import", "env LOCK_AT_IMPORT=1 uwsgi --lazy-apps"+uwsgi, 0),
			{name: "no-fork-hooks", environment: "web", command: "uwsgi" + uwsgi, traits: preloads, refusal: forkHooks},
			{
				name: "enable-threads", environment: debian, traits: preloads,
				command: "uwsgi_python3 --enable-threads" + forkHooks + uwsgi,
			},
			{name: "no-threads", environment: debian, command: "uwsgi_python3" + uwsgi, refusal: "--enable-threads"},
		},
	}, {
		name: "Gunicorn", title: "Gunicorn: sync, gthread, gevent and eventlet, each with and without `--preload`",
		packages: []string{"gunicorn", "gevent", "eventlet"},
		setting:  "with sync workers, a `--timeout` above the longest wait",
		rows: slices.Concat(
			worker("sync", "", 0),
			worker("gthread", " --threads 4", 0),
			worker("gevent", "", cooperative),
			worker("eventlet", "", cooperative),
		),
	}, {
		name: "Celery", title: "Celery: prefork, threads and gevent",
		packages: []string{"celery"},
		rows: []row{
			web("prefork", celery+"--pool prefork --concurrency 3", preloads),
			web("threads", celery+"--pool threads --concurrency 2", single),
			web("gevent", celery+"--pool gevent --concurrency 2", single),
		},
	}, {
		name: "FastAPI", title: "FastAPI: a dependency with `yield`, and `lockd.asyncio`",
		packages: []string{"fastapi", "uvicorn"},
		setting:  "`with lock():` in a dependency, and `lockd.asyncio` if many requests can wait",
		rows: []row{
			web("dependency", uvicorn+"fastapi_app:with_dependency", 0),
			web("asyncio", uvicorn+"fastapi_app:with_asyncio", cooperative),
		},
	}, {
		name: "Django", title: "Django: WSGI and ASGI",
		packages: []string{"django"},
		rows: []row{
			web("wsgi", gunicorn+"--threads 4 --preload django_app:wsgi", preloads),
			web("asgi", uvicorn+"--lifespan off django_app:asgi", 0),
		},
	}}
}

func pythonRuntimes() []host {
	plain := func(name, environment string) row {
		return row{name: name, environment: environment, command: "python -m threads_and_tasks", traits: single}
	}
	start := func(method string) row {
		return row{name: method, environment: "python-newest", command: "python -m processes " + method, traits: preloads}
	}
	return []host{{
		name: "multiprocessing", title: "`multiprocessing`: fork, forkserver and spawn",
		packages: []string{"python"},
		setting:  "create the client at module level",
		rows:     []row{start("fork"), start("forkserver"), start("spawn")},
	}, {
		name: "CPython", title: "CPython: threads and asyncio",
		packages: []string{"python"},
		rows:     []row{plain("oldest", "python-oldest"), plain("newest", "python-newest")},
	}, {
		name: "free-threaded", title: "free-threaded CPython",
		packages: []string{"python"},
		rows:     []row{plain("newest", "free-threaded")},
	}, {
		name: "PyPy", title: "PyPy",
		packages: []string{"pypy3.9"},
		rows:     []row{plain("newest", "pypy")},
	}, {
		name: "subinterpreters", title: "subinterpreters: `InterpreterPoolExecutor`",
		packages: []string{"python"},
		rows: []row{
			{name: "pool", environment: "python-newest", command: "python -m subinterpreters", traits: single},
		},
	}}
}
