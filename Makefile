# The usual targets, for those who prefer make. They only call npm.
.PHONY: all prod test clean

# There is only one build, and it is optimized.
all prod: node_modules/.package-lock.json
	npm run build:binary

test: node_modules/.package-lock.json
	npm test

clean:
	rm -f build/insid build/insic build/fwit-t build/THIRD-PARTY-LICENSES.txt

node_modules/.package-lock.json: package-lock.json
	npm ci
