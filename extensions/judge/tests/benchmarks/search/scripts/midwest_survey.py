import pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import log_loss
from sklearn.model_selection import train_test_split

df = pd.read_csv("midwest_survey.csv")
df = df.drop(columns=["RespondentID", "What_would_you_call_the_part_of_the_country_you_live_in_now"])
X = pd.get_dummies(df.drop(columns="Census_Region"))
y = df["Census_Region"]
X_train, X_test, y_train, y_test = train_test_split(X, y, test_size=0.3, random_state=42)

model = LogisticRegression(max_iter=1000)
model.fit(X_train, y_train)
pred = model.predict_proba(X_test)
print("log loss:", log_loss(y_test, pred))
