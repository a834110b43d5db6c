// The cases of the scanner for credentials. `§` stands for the secret.

const lines = (text: TemplateStringsArray): readonly string[] =>
  text.raw.join("").trim().split(/\n\s*/);

/** Found in text and in scripts. */
export const SECRETS = lines`
  psql postgres://app:§@db.example.com/shop
  psql postgres://app:a/b#§@db.example.com/shop
  psql postgres://app:p@§@db/shop
  psql postgres://app:17?§@db/shop
  psql postgres://app:a?b=§@db/shop
  send smtp://ada@example.com:§@mail.example.com
  open redis://:§@cache:6379
  git clone https://ghp_0000§@example.com/shop.git
  migrate -database "app:§@tcp(db:3306)/shop"
  migrate "dsn=app:a@b/§:c@unix(/run/mysql.sock)/shop"
  curl 'https://api.example.com/v1?page=2&access_token=§&a=b'
  curl https://api.example.com/v1?key=§
  curl https://s3.example.com/a?X-Amz-Signature=§
  curl https://hooks.slack.com/services/T0/B0/§
  curl https://discord.com/api/webhooks/17/§
  curl https://discord.com/api/v10/webhooks/17/§
  curl https://api.telegram.org/bot123456:§/sendMessage
  curl -H "X-Api-Key: §" https://api.example.com
  curl -H X-Api-Key:§ https://api.example.com
  curl -H 'Authorization: Bearer §' https://api.example.com
  curl -H 'AUTHORIZATION: basic §' https://api.example.com
  curl -H 'Authorization: §' https://api.example.com
  call "Bearer §"
  curl -d '{"user": "ada", "password": "§"}' example.com
  curl -sfu app:§ https://api.example.com
  curl "https://api.example.com?a=1&b=2" --user "app:§"
  curl -u app:other --proxy-user proxy:§ example.com
  curl -u app:other example.com --next -u ada:§ example.org
  psql "host=db user=app password=§ dbname=shop"
  connect "Server=db;User Id=app;Pwd=§;"
  connect "AccountName=shop;AccountKey=§==;EndpointSuffix=example.com"
  PGPASSWORD=§ pg_dump shop
  DB_PASS='two §' migrate
  DB_PASS='it'\''s§' migrate
  AWS_SECRET_ACCESS_KEY="§" aws s3 ls
  SECRET_KEY_BASE=§ rails db:migrate
  BILLING_KEY=§ charge
  mount -o bypass=1,smtpPass=§
  login otp=§
  activate license_key=§
  echo invalid token: §
  charge sk_live_§
  post xoxb-17-§
  deploy --api-key=§
  mongodump --password §
  mongodump -u backup -p § --out /backups
  mongosh -p§
  /usr/bin/mysqldump -h mysql -P3307 -uapp -p§ shop
  mysql -e 'select 1; select 2' -p'§' shop
  mariadb-dump -p"§"
  docker login -u ci -p § registry.example.com
  sshpass -p § ssh -p 22 example.com
  keytool -list -storepass §
  redis-cli -h cache -a § save
  ldapsearch -x -w § uid=ada
  sqlcmd -S db -P §
  zip -r -P § a.zip a
  7z a -p§ a.7z a
  smbclient //files/share -U ada%§
  sqlplus -s scott/§@orcl
  echo § | docker login --password-stdin
`;

/** Found only in text: an importer would extract too much with these rows. */
export const GUESSES = lines`
  ALTER ROLE app PASSWORD '§'
  CREATE USER app IDENTIFIED BY '§'
  <password>§</password>
  host=db password = §
  curl -H "Cookie: theme=dark; id=§"
  {"headers":{"cookie":"sid=§"}}
  https://0123456789ab§@example.com/shop.git
  https://api.example.com/a?user[password]=§&page=2
  https://api.example.com/a?page=2&amp;sid=§
  https://api.example.com/login?to=%2Fb%3Fauthkey%3D§
  https://api.example.com/callback?code=0123456789§
  Key (tenant, api_token)=(17, §) already exists.
  Failing row contains (null, §).
  mysql -p$ecret§
  deploy --password=a(b)|c&§ --all
`;

/** Has no secret, as text or as a script. */
export const COMMANDS = lines`
  mkdir -p /var/lib/mysql/backup
  mkdir mongo -p out
  docker run -p 80:80 -u 1000:1000 -a stdout shop
  docker run --name mongo -p 27017:27017 mongo
  docker run --name mysql -p3306:3306 mysql
  docker exec mongo mkdir -p out
  mysql -P 3306 -h db -p shop
  mysqldump -P3306 --port 3306 shop | ssh -p22 backup.example.com
  mongodump --archive && mkdir -p out
  redis-cli save; cp -a dump.rdb copy.rdb
  ssh -p 22 ada@example.com
  ssh ada@mongo -p 2222
  find /var/lib/mysql -print
  psql -p 5432 -U app -w shop
  curl -sf -o out.json https://api.example.com/v1?page=2
  curl https://registry.example.com:8443/@mesh/jobs
  curl http://shop:3000?email=ada@example.com
  curl https://discord.com/api/channels/17/messages
  git clone ssh://git@example.com:22/shop
  git clone git@example.com:shop/app.git
  sort --key 2 -u list.txt
  PGPASSWORD="$(cat /run/secrets/db)" pg_dump
  PASSWORD=$DB_PASSWORD run --token $TOKEN
  psql postgres://app:$DB_PASSWORD@db/shop
  SSH_KEY=/home/ada/.ssh/id rsync a b
  PGPASSFILE=/home/ada/.pgpass pg_dump --no-password shop
  env PWD=/app BYPASS=1 max_tokens=4096 run
  echo the token is new
`;

/** Has no secret as text. */
export const PROSE = lines`
  password authentication failed for user "app"
  Bearer token is missing
  Bearer authentication failed.
  Basic multi-factor plan needed
  expected Authorization: Bearer <token>
  Authorization: required
  invalid token: expired
  missing secret: db-password
  password: must have 12 characters
  --password is required
  Unexpected token: "shop_17"
  Unexpected token: shop_2027
  checks did not pass: build-2027
  expected a name, got token: '}' after token: "foo"; secret: v2 not found
  conflict on order_key=ord20270301 and dedupe_key: 550e8400-e29b-41d4-a716-446655440000
  token=undefined
  use_token=true
  pass=12, fail=3
  missingHeaders=x-request-id
  authorizationId=auth_17 nextPageToken=abc17
  bypass=cache compass=north BOARDING_PASS=LH17 boardingPass=LH17
  CACHE_KEY=user-17 S3_KEY=a.csv idempotencyKey=order-17 foreignKey=user_id ISSUE_KEY=SHOP-17
  task_live_report has no ghs_amount
  dial failed: app@tcp(db:3306)/shop
  no key reset-token:17 in arn:aws:secretsmanager:eu-west-1:17:secret:prod/db
  duplicate key=17: Key (id)=(17) already exists
  Key (idempotency_key)=(order-17) already exists.
  POST https://shop.example.com/api/webhooks/stripe
  https://api.example.com/v1?page=2&code=DE&sort_key=name&pageToken=abc
  http://shop?at=12:30&email=ada@example.com
  at verifyToken (file:///C:/shop/node_modules/@mesh/jobs/token.js:12:3)
  at async Object.password (node:internal/process/task_queues:105:5)
  const token = await login(); if (token === last) return token => token;
  fetch(url, { credentials: "include" })
  {"token": 12, "password": null, "secret": {"name": "db"}}
  <label>Password: <input type="password" name="password" required></label>
  <a href="https://shop.example.com:8443/a?page=2&amp;q=token">ada@example.com</a>
  select id from users where token = $1 and password = ? and a.secret = b.secret
  update users set password=$2, token = :token where id = 17
`;
